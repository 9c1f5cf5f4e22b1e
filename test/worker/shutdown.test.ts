import { once } from 'node:events'
import { expect, test } from 'vitest'
import { defineJob, defineOutbox, GiveUp, RetryIn, ShutdownError, typed } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { gate } from '../support/gate.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const post = defineJob('post', { retry: { failures: 1 } })
const charge = defineJob('charge', { retry: { failures: 1, crashes: 1 } })
const AT_STOP = { abort: 'at-stop' } as const
const canceled = Object.assign(new Error('canceled'), { name: 'CanceledError' })

async function request(signal: AbortSignal, error: unknown = canceled) {
  if (!signal.aborted) await once(signal, 'abort')
  throw error
}

test("a library's own abort error releases the job, and stays in the journal", async () => {
  await using bench = await manualSetup()
  const { mill, sql } = bench
  const { id } = await mill.enqueue(post)
  const worker = mill.worker(AT_STOP).handle(post, (_, run) => request(run.signal))
  await worker.start()
  await until(() => worker.running.length)
  await worker.stop()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1, failures: 0 })
  expect(await collect(mill.jobs.journal(id))).toMatchObject([
    { outcome: 'released', interruption: { name: 'CanceledError', message: 'canceled' } },
  ])
  expect((await sql.query('select * from errors')).rows).toEqual([])
})

test.each([new GiveUp('gone'), new RetryIn('1h')])(
  '$name counts during a shutdown too',
  async (error) => {
    await using bench = await manualSetup()
    const { id } = await bench.mill.enqueue(post)
    const worker = bench.mill.worker(AT_STOP).handle(post, (_, run) => request(run.signal, error))
    await worker.start()
    await until(() => worker.running.length)
    await worker.stop()
    expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'dead', failures: 1 })
  },
)

test('an error during a shutdown is a failure unless the signal was read, also in a delivery', async () => {
  await using bench = await manualSetup()
  const { mill } = bench
  using runs = gate()
  const hooks = defineOutbox('hooks', { message: typed<boolean>() })
  const jobs = [
    await mill.enqueue(post),
    await mill.send(hooks, false),
    await mill.send(hooks, true),
  ]
  const fail = () => runs.enter('').then(() => Promise.reject(canceled))
  const worker = mill
    .worker(AT_STOP)
    .handle(post, fail)
    .deliver(hooks, (reads, delivery) => (reads ? request(delivery.signal) : fail()))
  await worker.start()
  await until(() => worker.running.length === 3)
  const stopped = worker.stop()
  runs.open()
  await stopped
  const records = await Promise.all(jobs.map(({ id }) => mill.jobs.get(id)))
  expect(records.map((job) => job?.failures)).toEqual([1, 1, 0])
})

test('a step that the shutdown aborts is not recorded as failed, even in its last attempt', async () => {
  await using bench = await manualSetup()
  const { mill, sql } = bench
  const flow = defineJob('flow', { retry: { failures: 1 } })
  const { id } = await mill.enqueue(flow)
  let signal: AbortSignal | undefined
  const worker = mill
    .worker(AT_STOP)
    .handle(flow, (_, run) => run.step('pay', () => request((signal = run.signal))))
  await worker.start()
  await until(() => signal)
  await worker.stop()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  expect((await sql.query(`select * from steps where outcome <> 'waiting'`)).rows).toEqual([])
})

test.each([
  [undefined, undefined, undefined, false],
  ['at-stop', undefined, undefined, true],
  ['after-grace', undefined, undefined, false],
  ['at-stop', 'after-grace', undefined, false],
  [undefined, 'at-stop', undefined, true],
  ['at-stop', 'at-stop', 1, false],
  ['at-stop', undefined, 2, true],
] as const)(
  'worker %s, handler %s, crashes %s: aborted during the grace period is %s',
  async (workerAbort, abort, crashes, expected) => {
    await using bench = await manualSetup()
    const { mill, clock } = bench
    using runs = gate()
    const { id } = await mill.enqueue(post, undefined, { retry: { crashes } })
    let isAborted: boolean | undefined
    const worker = mill.worker({ abort: workerAbort, grace: '5s' }).handle(
      post,
      async (_, run) => {
        await runs.enter('')
        isAborted = run.signal.aborted
      },
      { abort },
    )
    await worker.start()
    await until(() => runs.now)
    const stopped = worker.stop()
    clock.advance(4_999)
    runs.open()
    await stopped
    expect(isAborted).toBe(expected)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
  },
)

test('at the end of the grace period signals abort; an at-most-once job is dead, another is released', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  const [plain, single] = [await mill.enqueue(post), await mill.enqueue(charge)]
  const signals: AbortSignal[] = []
  const handler = (_: unknown, { signal }: { signal: AbortSignal }) => {
    signals.push(signal)
    return request(signal)
  }
  const worker = mill.worker({ grace: '5s' }).handle(post, handler).handle(charge, handler)
  await worker.start()
  await until(() => signals.length === 2)
  const stopped = worker.stop()
  clock.advance(5_000)
  await stopped
  expect(signals.map(({ reason }) => reason instanceof ShutdownError)).toEqual([true, true])
  expect(await mill.jobs.get(plain.id)).toMatchObject({ state: 'pending', failures: 0 })
  expect(await mill.jobs.get(single.id)).toMatchObject({
    state: 'dead',
    error: { message: expect.stringMatching(/grace period.*retry\.crashes: 1/) },
  })
})

test.each([
  ['stops after its current step', undefined, 'pending', ['pay']],
  ['continues if it must not be repeated', 1, 'completed', ['pay', 'ship']],
])('at a shutdown, a workflow %s', async (_title, crashes, state, steps) => {
  await using bench = await manualSetup()
  const { mill, sql } = bench
  using runs = gate()
  const flow = defineJob('flow', { retry: { failures: 1, crashes } })
  const { id } = await mill.enqueue(flow)
  const worker = mill.worker().handle(flow, async (_, run) => {
    for (const name of ['pay', 'ship']) await run.step(name, () => runs.enter(name))
  })
  await worker.start()
  await until(() => runs.now)
  const stopped = worker.stop()
  runs.open()
  await stopped
  expect(runs.names).toEqual(steps)
  expect((await sql.query("select from steps where outcome = 'completed'")).rowCount).toBe(
    steps.length,
  )
  expect(await mill.jobs.get(id)).toMatchObject({ state, failures: 0 })
})

test('closing the client ends an at-most-once job that was claimed manually; release() does not', async () => {
  await using bench = await manualSetup()
  const { mill, sql } = bench
  await mill.enqueueMany(charge, [undefined, undefined])
  const [first] = await mill.claim({ kinds: [charge], limit: 2 })
  await first?.release()
  await mill.close()
  const { rows } = await sql.query('select state from all_jobs order by id')
  expect(rows).toEqual([{ state: 'pending' }, { state: 'dead' }])
})

test('an unknown abort mode is rejected, with the valid ones', async () => {
  await using bench = await manualSetup()
  const message = /later.*'at-stop' or 'after-grace'/
  // @ts-expect-error -- as from JavaScript
  expect(() => bench.mill.worker({ abort: 'later' })).toThrow(message)
  // @ts-expect-error -- as from JavaScript
  expect(() => bench.mill.worker().handle(post, () => {}, { abort: 'later' })).toThrow(message)
})
