import { expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { HookInput, Mill } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { fail } from '../workflows/flows.ts'

const refund = defineJob('refund', {
  input: typed<HookInput<string>>(),
  queue: 'money',
  priority: 'high',
  retry: { failures: 2 },
  dedup: 'ignored',
})
const order = defineJob('order', {
  input: typed<string>(),
  retry: { failures: 1 },
  whenDead: refund,
  whenCancelled: refund,
})
const parent = defineJob('parent', { retry: { failures: 1 } })

const hooksOf = async (mill: Mill) => (await mill.jobs.list({ kind: 'refund' }).page()).items
const AN_HOUR = { for: '1h' } as const
const newMill = async () => testMill({ database: await poolOfFile() })
const failingWorkflow = defineHandlers().handle(order, async (_input, run) => {
  await run.step('charge', () => 'R-7')
  fail()
})
const refunding = defineHandlers().handle(refund, () => undefined)

test('a dead job enqueues its hook with the options of that kind, and a completed one does not', async () => {
  await using mill = await newMill()
  await mill.queues.set('money', { lease: '5s' })
  await mill.enqueue(order, 'good')
  const { id } = await mill.enqueue(order, 'bad \u0000 "text"')
  await mill.drain(
    defineHandlers().handle(order, (input) => input === 'good' || fail(new GiveUp('no'))),
  )

  const hooks = await hooksOf(mill)
  expect(hooks).toMatchObject([{ queue: 'money', priority: 2, failureLimit: 2, dedupKey: null }])
  const error = expect.objectContaining({ name: 'GiveUp', message: 'no' })
  expect((await mill.enqueued(refund))[0]).toEqual({
    id,
    kind: 'order',
    input: 'bad \u0000 "text"',
    reason: 'gave-up',
    error,
  })
  expect(await mill.jobs.get(id)).toMatchObject({ hook: hooks[0]?.id })
  const [handle] = await mill.claim({ kinds: [refund], queues: ['money'] })
  expect(await mill.jobs.get(handle?.id ?? '')).toMatchObject({
    leaseEndsAt: new Date(mill.now.getTime() + 5_000),
  })
})

test.each<[string, string, (mill: Mill, start: () => Promise<unknown>) => Promise<unknown>]>([
  [
    'timeout',
    'failed',
    (mill, start) => start().then(() => mill.enqueue(order, 'x', { timeout: '1s' })),
  ],
  [
    'crash',
    'failed',
    async (mill) => {
      await mill.enqueue(order, 'x', { lease: '1s' })
      await mill.claim({ kinds: [order] })
    },
  ],
  ['expiry', 'expired', (mill) => mill.enqueue(order, 'x', { expires: '1s' })],
  [
    'cancel',
    'cancelled',
    (mill) => mill.enqueue(order, 'x').then(() => mill.jobs.cancel({ kind: 'order' })),
  ],
  [
    'forced cancel',
    'cancelled',
    async (mill) => {
      const { id } = await mill.enqueue(order, 'x')
      await mill.claim({ kinds: [order] })
      await mill.jobs.cancel(id, { force: true })
    },
  ],
  ['end of the parent', 'cancelled', (mill) => mill.enqueue(parent)],
])('a hook runs once: %s', async (_cause, reason, endJob) => {
  await using at = await manualSetup()
  const reasons: string[] = []
  await at.mill
    .worker({ queues: 'all', grace: 0 })
    .handle(refund, (input) => void reasons.push(input.reason))
    .handle(parent, (_input, run) => Promise.race([run.call(order, 'x'), run.sleep('limit', '1s')]))
    .start()
  await endJob(at.mill, () =>
    at.mill
      .worker({ grace: 0 })
      .handle(order, () => new Promise(() => undefined))
      .start(),
  )
  await until(() => {
    at.clock.advance(1_000)
    return reasons.length
  })

  expect(reasons).toEqual([reason])
  expect(await hooksOf(at.mill)).toHaveLength(1)
})

test('the hook is written in the commit that ends the job, and manually written options do not make it fail', async () => {
  await using at = await setup()
  const { id } = await at.mill.enqueue(order, 'x')
  const broken = await at.mill.enqueue(order, 'y')
  await at.sql.query(`update jobs set options = '{"whenCancelled":7}' where id = $1`, [broken.id])
  await at.mill.jobs.cancel([id, broken.id])

  const { rows } = await at.sql.query(
    'select f.job_id from finished f join ready r on r.job_id = f.hook_id and r.xmin = f.xmin',
  )
  expect(rows).toEqual([{ job_id: id }])
  expect(await at.mill.jobs.get(broken.id)).toMatchObject({ state: 'cancelled' })
})

test('the record stays until its hook has completed', { tags: ['slow'] }, async () => {
  await using mill = await newMill()
  const { id } = await mill.enqueue(order, 'x')
  const deleted = async () =>
    (await mill.jobs.cleanup({ kind: 'order', state: 'dead', finishedBefore: new Date(8e12) }))
      .applied
  await mill.drain(failingWorkflow)
  expect(await deleted()).toBe(0)
  await mill.drain(
    defineHandlers().handle(refund, () => fail()),
    AN_HOUR,
  )
  expect(await deleted()).toBe(0)
  expect((await mill.jobs.steps(id).page()).items).toMatchObject([{ value: 'R-7' }])
  await mill.jobs.retry({ kind: 'refund' })
  await mill.drain(refunding)
  expect(await deleted()).toBe(1)
})

test('a retry skips a workflow while its hook is unfinished, and afterwards needs force', async () => {
  await using mill = await newMill()
  const { id } = await mill.enqueue(order, 'x')
  await mill.drain(failingWorkflow)
  const skipped = (reason: string) => ({
    matched: 1,
    applied: 0,
    next: null,
    skipped: 1,
    blocked: [{ id, reason }],
  })
  expect(await mill.jobs.retry(id, { force: true })).toEqual(skipped('hook-unfinished'))
  await mill.drain(refunding)
  expect(await mill.jobs.retry({ state: 'dead' })).toEqual(skipped('hook-has-run'))
  await mill.jobs.cleanup({ kind: 'refund', finishedBefore: new Date(8e12) })
  expect(await mill.jobs.retry(id, { dryRun: true })).toEqual(skipped('hook-has-run'))
  expect(await mill.jobs.retry(id, { force: true })).toEqual({
    matched: 1,
    applied: 1,
    next: null,
  })
})

test('a plain job is retried after its hook, and its dead hook is not retried with it or later', async () => {
  await using mill = await newMill()
  const { id } = await mill.enqueue(order, 'x')
  await mill.drain(
    defineHandlers()
      .handle(order, () => fail())
      .handle(refund, () => fail()),
    AN_HOUR,
  )
  const blocked = [{ id: (await hooksOf(mill))[0]?.id, reason: 'hook-obsolete' }]

  expect(await mill.jobs.retry({ state: 'dead' })).toMatchObject({ applied: 1, blocked })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
  expect(await mill.jobs.retry({ state: 'dead' })).toMatchObject({ applied: 0, blocked })
  expect(await mill.jobs.retry({ state: 'dead' }, { force: true })).toMatchObject({ applied: 1 })
})

test.each(['job', 'hook'])(
  'of a job and its hook that are retried at once, only the first is: the %s',
  async (first) => {
    await using at = await setup()
    await using second = await setup({ schema: at.schema })
    const { id } = await at.mill.enqueue(order, 'x')
    await at.mill.jobs.cancel(id)
    const hook = (await hooksOf(at.mill))[0]?.id ?? ''
    await at.mill.jobs.cancel(hook)
    const untilWaiting = (count: number) =>
      until(
        async () =>
          (
            await at.sql.query(
              `select from pg_locks where not granted and pid in (select pid from pg_locks where relation = 'finished'::regclass)`,
            )
          ).rowCount === count,
      )
    // Both calls have made their plans when they wait for this lock.
    await at.sql.query('begin')
    await at.sql.query('select from finished where job_id = $1 for update', [hook])
    const earlier = at.mill.jobs.retry(first === 'job' ? id : hook)
    await untilWaiting(1)
    const later = second.mill.jobs.retry(first === 'job' ? hook : id)
    await untilWaiting(2)
    await at.sql.query('commit')

    expect([(await earlier).applied, (await later).applied]).toEqual([1, 0])
  },
)

test(
  'a parent is not retried while that would repeat a child whose hook has run',
  { tags: ['slow'] },
  async () => {
    await using mill = await newMill()
    const { id } = await mill.enqueue(parent)
    const calling = defineHandlers().handle(parent, (_input, run) => run.call(order, 'x'))
    await mill.drain([calling, failingWorkflow, refunding])
    expect(await mill.jobs.retry(id)).toMatchObject({ blocked: [{ id, reason: 'hook-has-run' }] })

    await mill.jobs.retry(id, { force: true })
    const runs = await mill.drain([calling, failingWorkflow, refunding])
    expect(new Set(runs.map(({ kind }) => kind))).toEqual(new Set(['parent']))
    expect(runs.at(-1)).toMatchObject({ outcome: 'dead', error: { name: 'CallFailedError' } })
  },
)

test('a step that a cancel interrupts is in the log for the hook', async () => {
  await using at = await setup()
  const worker = at.mill.worker().handle(order, (_input, run) =>
    run.step('charge', async () => {
      await at.mill.jobs.cancel(run.id)
      await until(() => run.signal.aborted)
      run.signal.throwIfAborted()
    }),
  )
  await worker.start()
  const { id } = await at.mill.enqueue(order, 'x', { retry: { failures: 5 } })
  await until(async () => (await hooksOf(at.mill)).length)

  expect((await at.mill.jobs.steps(id).page()).items).toMatchObject([
    { name: 'charge', outcome: 'waiting' },
  ])
})

test.each<[unknown, RegExp]>([
  ['refund', /pass what defineJob\(\) returned/],
  [order, /a hook cannot have hooks/],
  [parent, /typed<HookInput>/],
  [defineJob('a', { input: typed<HookInput>(), queue: ({ kind }) => kind }), /option queue/],
  [defineJob('b', { input: typed<HookInput>(), expires: '1h' }), /cannot expire/],
])('defineJob rejects a hook that cannot work: %#', (whenDead, message) => {
  expect(() => Reflect.apply(defineJob, null, ['job', { whenDead }])).toThrow(message)
})

test(
  'a cancel by filter skips hooks, unless the filter names their kind',
  { tags: ['slow'] },
  async () => {
    await using mill = await newMill()
    await mill.enqueue(order, 'x')
    expect(await mill.jobs.cancel({ state: 'pending' })).toMatchObject({ matched: 1, applied: 1 })
    expect(await mill.jobs.cancel({ state: 'pending' })).toMatchObject({ matched: 1, applied: 0 })
    expect(await mill.jobs.cancel({ kind: 'refund' })).toMatchObject({ matched: 1, applied: 1 })
  },
)

test.each([
  { hook: 'completed', from: 'charge', repeated: ['charge', 'ship'] },
  { hook: 'dead', from: 'charge', repeated: ['charge'] },
  { hook: 'completed', from: undefined, repeated: [] },
])(
  'after a $hook hook, a retry from $from renews the keys of $repeated',
  { tags: ['slow'] },
  async (row) => {
    await using mill = await newMill()
    const keys: string[] = []
    const handlers = defineHandlers()
      .handle(refund, () => (row.hook === 'dead' ? fail() : undefined))
      .handle(order, async (_input, run) => {
        await run.step('charge', (key) => keys.push(key))
        await run.step('ship', (key) => keys.push(key) && fail())
      })
    const { id } = await mill.enqueue(order, 'x')
    await mill.drain(handlers, AN_HOUR)
    const earlier = new Set(keys)
    const { repeated = [] } = await mill.jobs.retry(id, { force: true, from: row.from })
    await mill.drain(handlers, AN_HOUR)

    const renewed = [...new Set(keys)].filter((key) => !earlier.has(key))
    expect(renewed.map((key) => key.split('/')[1])).toEqual(row.repeated)
    expect(repeated.map(({ step }) => step)).toEqual(row.repeated)
  },
)
