import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { ManualClock } from '../../src/core/time/manual-clock.ts'
import { defineJob, ShutdownError, typed } from '../../src/index.ts'
import type { Run, Worker } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { gate } from '../support/gate.ts'
import type { Gate } from '../support/gate.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  manualSetup,
  NOON,
  countRows,
  setup,
} from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit', {
  input: typed<string>(),
  result: typed<string>(),
  retry: { failures: 1 },
})

test('a job that runs longer than the grace is released then, without a failure, and keeps its position', async () => {
  await using bench = await manualSetup()
  const { mill, sql, clock, schema } = bench
  using runs = gate()
  const seen: Run[] = []
  const worker = mill
    .worker({ grace: '20s', abort: 'at-stop' })
    .handle(visit, async (name, run) => {
      seen.push(run)
      run.note('reached page 7')
      await runs.enter(name)
      return name
    })
  const { id } = await mill.enqueue(visit, 'long', { priority: 3 })
  await worker.start()
  await until(() => runs.now === 1)
  clock.advance(5_000)
  const stopped = worker.stop()
  expect(seen[0]?.signal.reason).toBeInstanceOf(ShutdownError)
  clock.advance(19_999)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'running' })
  clock.advance(1)
  await stopped

  expect(await mill.jobs.get(id)).toMatchObject({
    state: 'pending',
    waiting: 'due',
    run: 1,
    failures: 0,
    priority: 3,
    dueAt: new Date(NOON),
  })
  expect(await collect(mill.jobs.journal(id))).toMatchObject([
    { outcome: 'released', run: 1, worker: worker.id, note: 'reached page 7' },
  ])
  // Its result is ignored.
  runs.open()
  const next = mill.worker().handle(visit, () => 'of the next')
  await next.start()
  await until(async () => (await countRows(sql, schema)).finished === 1)
  expect(await mill.jobs.get(id)).toMatchObject({ run: 2, failures: 0, result: 'of the next' })
  await assertRunsRecordedOnce(sql, schema)
})

test.each<[when: string, stop: (worker: Worker, clock: ManualClock) => Promise<unknown>]>([
  [
    'before a platform kills its process, 30 seconds after the signal',
    async (worker, clock) => {
      const stopped = worker.stop()
      clock.advance(25_000)
      await stopped
    },
  ],
  ['at once where there is no grace', async (worker) => worker.stop({ grace: 0 })],
  [
    'at once by a second stop, and both resolve together',
    async (worker) => Promise.all([worker.stop(), worker.stop()]),
  ],
])('a long job is handed back %s', async (_when, stop) => {
  await using bench = await manualSetup()
  using runs = gate()
  const { worker, id } = await startBusyWorker(bench, runs)
  await stop(worker, bench.clock)
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})

test('runs that end within the grace settle as usual', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  using runs = gate()
  const worker = mill.worker().handle(visit, async (name) => {
    await runs.enter(name)
    if (name === 'fails') throw new Error('true failure')
    return name
  })
  const [good, bad] = await mill.enqueueMany(visit, ['returns', 'fails'])
  await worker.start()
  await until(() => runs.now === 2)
  const stopped = worker.stop()
  runs.open()
  await stopped
  expect(await mill.jobs.get(good?.id ?? '')).toMatchObject({
    state: 'completed',
    result: 'returns',
  })
  expect(await mill.jobs.get(bad?.id ?? '')).toMatchObject({ state: 'dead', failures: 1 })
  await assertEachJobInOneTable(sql, schema)
})

test.each<[string, (run: Run) => unknown]>([
  ['the shutdown reason itself', (run) => run.signal.reason],
  ['an error that it caused', (run) => new Error('upload stopped', { cause: run.signal.reason })],
  ['an AbortError', () => new DOMException('This operation was aborted', 'AbortError')],
])(
  'a run that rejects with %s after the stop is released, not failed',
  async (_what, createError) => {
    await using bench = await setup()
    const { mill } = bench
    let hasStarted = false
    const worker = mill.worker({ abort: 'at-stop' }).handle(visit, async (_name, run) => {
      hasStarted = true
      await new Promise((resolve) => {
        run.signal.addEventListener('abort', resolve)
      })
      throw createError(run)
    })
    const { id } = await mill.enqueue(visit, 'x')
    await worker.start()
    await until(() => hasStarted)
    await worker.stop()
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0, run: 1 })
  },
)

test('a library that receives the signal releases its run by itself', async () => {
  await using bench = await setup()
  const { mill } = bench
  let hasStarted = false
  const worker = mill.worker({ abort: 'at-stop' }).handle(visit, async (_name, run) => {
    const waiting = pause(600_000, 'x', { signal: run.signal })
    hasStarted = true
    return waiting
  })
  const { id } = await mill.enqueue(visit, 'x')
  await worker.start()
  await until(() => hasStarted)
  await worker.stop()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})

test('an AbortError before any stop is a failure like others', async () => {
  await using bench = await setup()
  const { mill } = bench
  const worker = mill.worker().handle(visit, () => {
    throw new DOMException('This operation was aborted', 'AbortError')
  })
  const { id } = await mill.enqueue(visit, 'x')
  await worker.start()
  await until(async () => (await mill.jobs.get(id))?.state === 'dead')
})

test('a worker claims nothing after its stop, and jobs of a claim in progress go back', async () => {
  await using bench = await manualSetup()
  const { mill, sql, schema } = bench
  const started: string[] = []
  const worker = mill.worker().handle(visit, (name) => {
    started.push(name)
    return name
  })
  await worker.start()
  using statements = watchStatements(schema)
  await statements.quiet()
  // The claim takes the rows and waits for this lock before it can take the leases.
  const blocker = await bench.session()
  await blocker.query('begin')
  await blocker.query('lock table leases in share row exclusive mode')
  // In bulk, since an idle worker would start a single one as it is written.
  const [enqueued] = await mill.enqueueMany(visit, ['x'])
  const id = enqueued?.id ?? ''
  const claiming = `select from pg_stat_activity
    where datname = current_database() and wait_event_type = 'Lock' and application_name = 'millrace claim'`
  await until(async () => (await sql.query(claiming)).rows.length === 1)
  const stopped = worker.stop()
  await blocker.query('commit')
  await stopped
  await mill.enqueue(visit, 'y')

  expect(started).toEqual([])
  expect(await countRows(sql, schema)).toMatchObject({ ready: 2, leases: 0 })
  expect(await collect(mill.jobs.journal(id))).toEqual([])
  await assertEachJobInOneTable(sql, schema)
})

test('closing the client during a stop does not cut the runs short', async () => {
  await using bench = await setup()
  const { mill, schema } = bench
  using runs = gate()
  const { worker, id } = await startBusyWorker(bench, runs)
  const ended = [worker.stop(), mill.close(), worker[Symbol.asyncDispose]()]
  await using other = await setup({ schema })
  expect(await other.mill.jobs.get(id)).toMatchObject({ state: 'running' })
  runs.open()
  await Promise.all(ended)
  expect(await other.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
})

test('leases are renewed until the grace is over', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  using runs = gate()
  const worker = mill.worker({ grace: '5m' }).handle(visit, async (name) => {
    await runs.enter(name)
    return name
  })
  const { id } = await mill.enqueue(visit, 'long', { lease: '30s' })
  await worker.start()
  await until(() => runs.now === 1)
  const stopped = worker.stop()
  using renewals = watchStatements(bench.schema, 'renew')
  for (let passed = 0; passed < 100_000; passed += 8_000) {
    clock.advance(8_000)
    await until(async () => {
      const job = await mill.jobs.get(id)
      return job?.state === 'running' && job.leaseEndsAt.getTime() >= clock.now() + 20_000
    })
    // The worker knows the new end only once it has the response.
    await renewals.quiet(0)
  }
  runs.open()
  await stopped
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
})

test('closing the client stops its workers first', async () => {
  const bench = await setup()
  const { mill } = bench
  using runs = gate()
  const { id } = await startBusyWorker(bench, runs)
  const closed = mill.close()
  runs.open()
  await closed
  const { rows } = await bench.sql.query('select state from finished where job_id = $1', [id])
  expect(rows).toEqual([{ state: 'completed' }])
  await bench.close()
})

/** A worker with one run, which ends when the gate opens. */
async function startBusyWorker(
  { mill }: Setup,
  runs: Gate,
): Promise<{ readonly worker: Worker; readonly id: string }> {
  const worker = mill.worker().handle(visit, async (name) => {
    await runs.enter(name)
    return name
  })
  const { id } = await mill.enqueue(visit, 'long')
  await worker.start()
  await until(() => runs.now === 1)
  return { worker, id }
}
