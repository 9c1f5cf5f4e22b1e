// @module-tag slow
import { expect, test } from 'vitest'
import { pendingShutdowns } from '../../src/core/async/closing.ts'
import { ClosedError, defineJob, typed } from '../../src/index.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { endKeptClients } from '../support/kept-clients.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  manualSetup,
  countRows,
  setup,
} from '../support/mill.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit', { input: typed<number>() })

test('a worker can be stopped right after its start, twice, or without a start', async () => {
  await using bench = await setup()
  const { mill } = bench
  const createWorker = () => mill.worker().handle(visit, () => undefined)

  const atOnce = createWorker()
  const starting = atOnce.start()
  await Promise.all([starting, atOnce.stop()])

  const twice = createWorker()
  await twice.start()
  await Promise.all([twice.stop(), twice.stop()])
  await twice.stop()

  const never = createWorker()
  await never.stop()
  await expect(never.start()).rejects.toThrow(ClosedError)
  await expect(twice.start()).rejects.toThrow(/this worker is closed/)
})

test('a second start changes nothing', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  let max = 0
  let now = 0
  const worker = mill.worker({ concurrency: 2 }).handle(visit, async () => {
    now += 1
    max = Math.max(max, now)
    await new Promise((resolve) => setImmediate(resolve))
    now -= 1
  })
  await mill.enqueueMany(visit, [1, 2, 3, 4, 5, 6])
  await Promise.all([worker.start(), worker.start()])
  await worker.start()
  await until(async () => (await countRows(sql, schema)).finished === 6)
  expect(max).toBeLessThanOrEqual(2)
})

test('ten rounds on ten workers lose nothing, duplicate nothing, and leave nothing behind', async () => {
  const database = await databaseOfFile()
  await endKeptClients()
  const before = resources()
  const bench = await manualSetup({ database })
  const { mill, sql, clock, schema } = bench
  let ends = 0
  for (let round = 0; round < 10; round += 1) {
    const workers = Array.from({ length: 10 }, () =>
      mill.worker({ concurrency: 3 }).handle(visit, async () => {
        await new Promise((resolve) => setImmediate(resolve))
        ends += 1
      }),
    )
    const started = workers.map((worker) => worker.start())
    await mill.enqueueMany(visit, [1, 2, 3])
    // Some are stopped while they start, some at work, some twice.
    const stopped = workers.flatMap((worker, index) =>
      index % 3 === 0 ? [worker.stop()] : [worker.stop(), worker.stop()],
    )
    await Promise.all([...started, ...stopped])
  }
  const rest = mill.worker({ concurrency: 50 }).handle(visit, () => {
    ends += 1
  })
  await rest.start()
  await until(async () => (await countRows(sql, schema)).finished === 30)
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
  // An abandoned handler may have ended after its job was released: at least once, never twice settled.
  expect(ends).toBeGreaterThanOrEqual(30)

  await mill.close()
  expect(clock.timers).toBe(0)
  const names = `select application_name from pg_stat_activity
    where datname = current_database() and application_name like 'millrace%'`
  await until(async () => (await sql.query(names)).rows.length === 0)
  await bench.close()
  await endKeptClients()
  await until(() => {
    expect(resources()).toEqual(before)
    return true
  })
})

test('run() resolves when its signal has stopped the worker, and at once when the signal is aborted already', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  const controller = new AbortController()
  let ends = 0
  const worker = mill.worker().handle(visit, () => {
    ends += 1
    controller.abort()
  })
  await mill.enqueue(visit, 1)
  await worker.run({ signal: controller.signal })
  expect(ends).toBe(1)
  expect(await countRows(sql, schema)).toMatchObject({ finished: 1, leases: 0 })

  const late = mill.worker().handle(visit, () => undefined)
  await late.run({ signal: controller.signal })
  await expect(late.start()).rejects.toThrow(ClosedError)
})

test('run() without a signal resolves when the worker is stopped, and no listener stays on a signal', async () => {
  await using bench = await setup()
  const { mill } = bench
  const worker = mill.worker().handle(visit, () => undefined)
  const running = worker.run()
  await worker.stop()
  await running

  const { signal } = new AbortController()
  let listeners = 0
  const counted = Object.create(signal, {
    addEventListener: { value: () => void (listeners += 1) },
    removeEventListener: { value: () => void (listeners -= 1) },
    aborted: { value: false },
  })
  const other = mill.worker().handle(visit, () => undefined)
  const second = other.run({ signal: counted })
  await other.stop()
  await second
  expect(listeners).toBe(0)
})

test('a worker can be disposed of with await using', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  {
    await using worker = mill.worker().handle(visit, () => undefined)
    await mill.enqueue(visit, 1)
    await worker.start()
    await until(async () => (await countRows(sql, schema)).finished === 1)
  }
  await mill.enqueue(visit, 2)
  expect(await countRows(sql, schema)).toMatchObject({ ready: 1 })
})

test('a closed client creates no worker and starts none', async () => {
  const bench = await setup()
  const waiting = bench.mill.worker().handle(visit, () => undefined)
  await bench.close()
  expect(() => bench.mill.worker()).toThrow(ClosedError)
  await expect(waiting.start()).rejects.toThrow(ClosedError)
})

test('a client with a worker that fails to stop still ends all its connections, and reports the error', async () => {
  await endKeptClients()
  const bench = await setup({ database: await databaseOfFile() })
  const { mill, sql } = bench
  Reflect.set(mill.worker(), Symbol.asyncDispose, async () => {
    throw new Error('it does not stop')
  })
  await expect(mill.close()).rejects.toThrow('it does not stop')
  // A process that has to end waits for this.
  await pendingShutdowns.idle()
  const names = `select from pg_stat_activity
    where datname = current_database() and application_name like 'millrace%'`
  await until(async () => (await sql.query(names)).rows.length === 0)
  await expect(bench.close()).rejects.toThrow('it does not stop')
})

/**
 * What keeps this process busy, by kind, except for the timers and pipes of the test runner itself.
 */
function resources(): Readonly<Record<string, number>> {
  const counts: Record<string, number> = {}
  for (const kind of process.getActiveResourcesInfo()) {
    if (kind === 'TCPSocketWrap' || kind === 'TCPServerWrap') counts[kind] = (counts[kind] ?? 0) + 1
  }
  return counts
}
