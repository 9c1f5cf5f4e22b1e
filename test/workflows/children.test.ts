import { expect, test } from 'vitest'
import { CallFailedError, defineJob, GiveUp } from 'millrace'
import { gate } from '../support/gate.ts'
import { assertEachJobInOneTable, manualSetup, setup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import {
  startFlow,
  child,
  childrenOf,
  endOf,
  fail,
  flow,
  untilSuspended,
  workOn,
  workOnChildren,
} from './flows.ts'
import type { FlowHandler } from './flows.ts'

const numbers = (length: number) => Array.from({ length }, (_none, index) => index)

test('a parent gets the result of its child, and holds no slot meanwhile', async () => {
  await using t = await setup()
  const silent = defineJob('silent')
  await t.mill
    .worker({ concurrency: 1 })
    .handle(child, (number) => number * 2)
    .handle(silent, () => 'not stored')
    .handle(flow, async (_input, run) => {
      const both = await Promise.all([run.call(silent), run.call(silent, undefined, { name: 'b' })])
      return [await run.call(child, 21), ...both.map((each) => typeof each)]
    })
    .start()
  const { id } = await t.mill.enqueue(flow)

  expect(await endOf(t, id)).toEqual([42, 'undefined', 'undefined'])
  expect((await t.sql.query('select from jobs')).rowCount).toBe(4)
})

test(
  'callMany counts how its children ended, over several chunks, and reads its inputs once',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    let reads = 0
    async function* inputs() {
      reads += 1
      yield* numbers(4_500)
    }
    await workOnChildren(t.mill, (number) => number % 1_000 > 0 || fail(new GiveUp('no')))
    const id = await startFlow(t.mill, async (run) => [
      await run.callMany(child, [], { name: 'none', settled: true }),
      await run.callMany(child, inputs(), { settled: true }),
    ])

    expect(await endOf(t, id)).toEqual([
      { completed: 0, dead: 0, cancelled: 0 },
      { completed: 4_495, dead: 5, cancelled: 0 },
    ])
    expect(reads).toBe(1)
  },
)

test(
  'callMany continues where it stopped when the source of its inputs failed',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const ran: number[] = []
    await workOnChildren(t.mill, (number) => ran.push(number))
    const id = await startFlow(t.mill, (run) =>
      run.callMany(
        child,
        (function* () {
          for (const number of numbers(2_500))
            yield number === 2_200 && run.number === 1 ? fail() : number
        })(),
      ),
    )
    expect(await endOf(t, id)).toMatchObject({ completed: 2_500 })
    expect(ran.toSorted((a, b) => a - b)).toEqual(numbers(2_500))
  },
)

test(
  'the last two children end at once, settled by two workers: the parent continues, once',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using other = await setup({ schema: t.schema })
    let together = gate()
    const continued: string[] = []
    for (const { mill } of [t, other]) {
      await mill
        .worker({ concurrency: 1, ahead: 0 })
        .handle(child, () => together.enter(''))
        .start()
    }
    await workOn(t.mill, async (run) => {
      await run.callMany(child, [1, 2])
      continued.push(run.id)
    })
    const ids: string[] = []
    while (ids.length < 15) {
      together = gate()
      const { id } = await t.mill.enqueue(flow)
      ids.push(id)
      await untilSuspended(t.sql, id)
      await until(() => together.now === 2)
      together.open()
      await endOf(t, id)
    }
    expect(continued).toEqual(ids)
  },
)

const hang = async ({ mill }: ManualSetup) => {
  const worker = await workOnChildren(
    mill,
    (_input, { signal }) =>
      new Promise((_resolve, reject) =>
        signal.addEventListener('abort', () => reject(signal.reason)),
      ),
  )
  await until(() => worker.running.length)
}

test.each<[string, (t: ManualSetup, id: string) => unknown, unknown]>([
  ['returned', ({ mill }) => workOnChildren(mill, () => 7), 7],
  [
    'completed in its transaction',
    ({ mill }) => workOnChildren(mill, (_n, run) => run.transaction(async () => 7)),
    7,
  ],
  [
    'was completed by a handle',
    async ({ mill }) => (await mill.claim({ kinds: [child] }))[0]?.complete(7),
    7,
  ],
  ['died', ({ mill }) => workOnChildren(mill, () => fail()), 'dead Error'],
  ['gave up', ({ mill }) => workOnChildren(mill, () => fail(new GiveUp('no'))), 'dead GiveUp'],
  ['expired', ({ clock }) => clock.leap(7_200_000), 'dead undefined'],
  ['was cancelled while pending', ({ mill }, id) => mill.jobs.cancel(id), 'cancelled undefined'],
  [
    'was cancelled while running',
    (t, id) => hang(t).then(() => t.mill.jobs.cancel(id)),
    'cancelled undefined',
  ],
  [
    'was cancelled by force',
    (t, id) => hang(t).then(() => t.mill.jobs.cancel(id, { force: true })),
    'cancelled undefined',
  ],
  [
    'was recovered at its limit',
    (t) => t.mill.claim({ kinds: [child] }).then(() => t.clock.leap(90_000)),
    'dead LeaseLostError',
  ],
  [
    'was deleted',
    ({ sql }) =>
      sql.query(`delete from ready where kind = 'child'; delete from jobs where kind = 'child'`),
    'cancelled undefined',
  ],
])('the parent learns of a child that %s', { tags: ['slow'] }, async (_how, end, expected) => {
  await using t = await manualSetup()
  const id = await startFlow(t.mill, (run) =>
    run
      .call(child, 1, { expires: '1h', retry: { failures: 1 } })
      .catch((error) => error instanceof CallFailedError && `${error.state} ${error.cause?.name}`),
  )
  await untilSuspended(t.sql, id)
  const [childId = ''] = await childrenOf(t.sql, id)
  await end(t, childId)
  expect(await endOf(t, id)).toBe(expected)
})

const callBriefly: FlowHandler = (run) => run.call(child, 1, { keep: { completed: 0 } })

test(
  "a child's record is deleted before its parent's worker is back, but not before its end is reported",
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const worker = await workOn(t.mill, callBriefly)
    const { id } = await t.mill.enqueue(flow)
    await untilSuspended(t.sql, id)
    await worker.stop()
    const [handle] = await t.mill.claim({ kinds: [child] })
    await handle?.complete('a result')
    t.clock.leap(120_000)
    expect(await t.mill.jobs.cleanup({ finishedBefore: '1s' })).toMatchObject({ applied: 0 })

    await workOnChildren(t.mill, () => null)
    await until(async () => {
      t.clock.leap(60_000)
      return (await t.sql.query('select from jobs')).rowCount === 1
    })
    await workOn(t.mill, callBriefly)
    expect(await endOf(t, id)).toBe('a result')
  },
)

test(
  'a parent is cancelled while it starts children, and while one is being claimed: none survives',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using reading = gate()
    const id = await startFlow(t.mill, (run) =>
      run.callMany(
        child,
        (async function* () {
          yield* numbers(2_001)
          await reading.enter('')
          yield* numbers(9_000)
        })(),
      ),
    )
    const [first] = await childrenOf(t.sql, id, 2_000)
    const claim = await t.session()
    await claim.query('begin')
    await claim.query('select from ready where job_id = $1 for update', [first])
    await t.mill.jobs.cancel(id)
    reading.open()
    expect(await endOf(t, id)).toBe('cancelled')
    await until(async () => (await t.sql.query('select from ready')).rowCount === 1)
    await claim.query('rollback')

    expect(await endOf(t, first ?? '')).toBe('cancelled')
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test.each(['completes', 'dies', 'is cancelled', 'expires'])(
  'when a job %s, its children and theirs are cancelled',
  { tags: ['slow'] },
  async (how) => {
    await using t = await manualSetup()
    const leaf = defineJob('leaf')
    await workOnChildren(t.mill, (_number, run) => run.call(leaf))
    const handler: FlowHandler = async (run) => {
      await Promise.race([run.call(child, 1), run.waitFor('go')])
      if (how === 'dies') throw new GiveUp('no')
    }
    const id = await startFlow(t.mill, handler, { expires: '1h' })
    const [childId = ''] = await childrenOf(t.sql, id)
    const [leafId = ''] = await childrenOf(t.sql, childId)
    const other = await t.session()
    await Promise.all([untilSuspended(t.sql, id), untilSuspended(other, childId)])

    if (how === 'expires') t.clock.leap(7_200_000)
    else await (how === 'is cancelled' ? t.mill.jobs.cancel(id) : t.mill.signal(flow, id, 'go'))

    expect([await endOf(t, childId), await endOf(t, leafId)]).toEqual(['cancelled', 'cancelled'])
    expect(await t.mill.jobs.get(leafId)).toMatchObject({ why: 'its parent has ended' })
  },
)

test(
  'a hundred parallel calls end within a second: the parent is woken a few times',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const ends: (() => void)[] = []
    await workOnChildren(
      t.mill,
      (number) => new Promise((resolve) => ends.push(() => resolve(number))),
    )
    const id = await startFlow(t.mill, (run) =>
      Promise.all(
        numbers(100).map((number) => run.call(child, number, { name: `call ${number}` })),
      ),
    )
    await until(() => ends.length === 100)
    for (const [index, end] of ends.entries()) {
      end()
      await until(
        async () =>
          (await t.sql.query('select from children where outcome is null')).rowCount === 99 - index,
        { every: 1 },
      )
      t.clock.advance(10)
    }
    expect(await endOf(t, id)).toEqual(numbers(100))
    expect((await t.mill.jobs.get(id))?.run).toBeLessThanOrEqual(13)
  },
)

test('calls end at 20 levels', { tags: ['slow'] }, async () => {
  await using t = await setup()
  await workOnChildren(t.mill, (depth, run) =>
    run.call(child, depth + 1).catch((error) => `${depth}: ${error.message}`),
  )
  const { id } = await t.mill.enqueue(child, 0)
  expect(await endOf(t, id)).toMatch(/^20: .*nested 20 levels deep.*run\.enqueue/)
})
