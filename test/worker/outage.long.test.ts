import { setTimeout as pause } from 'node:timers/promises'
import { Client } from 'pg'
import { expect, test } from 'vitest'
import { connect } from '../../src/client.ts'
import { createEngine } from '../../src/database/connect.ts'
import type { Engine } from '../../src/database/database.ts'
import { defineJob, typed } from '../../src/index.ts'
import { openSettings } from '../../src/open-options.ts'
import { manualReplicas } from '../limits/replicas.ts'
import { repeatUntilStopped } from '../support/repeat.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  countRows,
  setup,
} from '../support/mill.ts'
import { startServer } from '../support/postgres-server.ts'
import { proxyTo } from '../support/proxy.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit', {
  input: typed<number>(),
  retry: { failures: 3, backoff: { type: 'fixed', base: 50 } },
})

test('when all server processes are ended under load again and again, the worker continues and every job runs once', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  const ran = new Map<number, number>()
  const worker = mill.worker({ concurrency: 20 }).handle(visit, async (number, run) => {
    ran.set(number, (ran.get(number) ?? 0) + 1)
    await new Promise((resolve) => setImmediate(resolve))
    if (number % 20 === 0 && run.number === 1) throw new Error('once')
  })
  await worker.start()
  let enqueued = 0
  const producing = repeatUntilStopped(async () => {
    const numbers = Array.from({ length: 20 }, (_, index) => enqueued + index)
    enqueued += numbers.length
    await mill.enqueueMany(visit, numbers)
  })
  for (let times = 1; times <= 5; times += 1) {
    const enough = times * 300
    await until(async () => (await countRows(sql, schema)).finished >= enough, { ms: 60_000 })
    await sql.query(`select pg_terminate_backend(pid) from pg_stat_activity
      where datname = current_database() and application_name like 'millrace%'`)
  }
  await producing.stop()
  await until(async () => (await countRows(sql, schema)).finished === enqueued, { ms: 60_000 })

  expect(ran.size).toBe(enqueued)
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
  const { rows } = await sql.query(
    `select count(*) filter (where state <> 'completed')::int as other,
       count(*) filter (where run > 1 and not exists (
         select from journal j where j.job_id = f.job_id and j.outcome in ('retried', 'released')))::int as unexplained
     from finished f`,
  )
  expect(rows).toEqual([{ other: 0, unexplained: 0 }])
}, 180_000)

test('a worker resumes within two seconds after a long outage', async () => {
  await using t = await manualReplicas()
  let isDown = false
  await using proxy = await proxyTo(t.url, { reject: () => (isDown ? Buffer.alloc(0) : undefined) })
  // A listener that reconnects would wake the worker, and hide a long backoff.
  await using proxied = await t.join({ url: proxy.url, wake: 'poll' })
  await proxied
    .worker()
    .handle(visit, () => undefined)
    .start()
  await t.idle()
  isDown = true
  proxy.reset()
  const { id } = await t.mill.enqueue(visit, 1)
  await t.pass(50_000, 5_000)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending' })
  isDown = false
  await t.pass(2_000, 500)
  await t.completed(1)
})

test('when PostgreSQL is gone for ten seconds under load, the worker resumes and every job runs once', async () => {
  await using server = await startServer({ settings: { max_connections: '50' } })
  await using bench = await setup({ database: server.url() })
  const { mill, schema } = bench
  let ends = 0
  const worker = mill.worker({ concurrency: 5 }).handle(visit, async () => {
    await new Promise((resolve) => setImmediate(resolve))
    ends += 1
  })
  await worker.start()
  const acknowledged: string[] = []
  const producing = repeatUntilStopped(async () => {
    const enqueued = await mill.enqueue(visit, acknowledged.length).catch(() => undefined)
    if (enqueued !== undefined) acknowledged.push(enqueued.id)
  })
  await until(() => ends > 100)

  await server.stop('immediate')
  await pause(OUTAGE_MS)
  const before = ends
  await server.start()
  await until(() => ends > before + 100, { ms: 60_000 })
  await producing.stop()
  await using observer = await connectObserver(server.url(), schema)
  await until(
    async () => {
      const { ready, leases } = await countRows(observer.sql, schema)
      return ready + leases === 0
    },
    { ms: 60_000 },
  )
  const { rows } = await observer.sql.query(
    `select count(*)::int as completed from finished where job_id = any ($1) and state = 'completed'`,
    [acknowledged],
  )
  expect(rows).toEqual([{ completed: acknowledged.length }])
  await assertEachJobInOneTable(observer.sql, schema)
  await assertRunsRecordedOnce(observer.sql, schema)
}, 180_000)

test('connections that stop responding, also that of the listener, are replaced in time; polling finds the jobs meanwhile', async () => {
  await using bench = await setup()
  const { mill, url, sql, schema } = bench
  await using proxy = await proxyTo(url)
  const engine = withShortTimeout(await createEngine(proxy.url))
  const settings = openSettings({ logger: false, schema }, false)
  await using proxied = await connect(engine, settings)
  const ended = new Set<number>()
  const worker = proxied.worker({ concurrency: 5, poll: '500ms' }).handle(visit, (number) => {
    ended.add(number)
  })
  await worker.start()
  const numbers = Array.from({ length: 500 }, (_, index) => index)
  await mill.enqueueMany(visit, numbers)
  await until(() => ended.size > 50)

  proxy.killSilently()
  const before = proxy.connections
  await until(async () => (await countRows(sql, schema)).finished === 500, { ms: 60_000 })
  // A job that is enqueued while the listener receives nothing.
  await mill.enqueue(visit, 500)
  await until(() => ended.has(500), { ms: 60_000 })
  expect(proxy.connections).toBeGreaterThan(before)
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
})

/** Half a minute without a response is too long for a test: two seconds. */
function withShortTimeout(engine: Engine): Engine {
  return {
    driver: engine.driver,
    isSingleConnection: engine.isSingleConnection,
    connect: (options) =>
      engine.connect({ ...options, timeoutMs: Math.min(options.timeoutMs, 2_000) }),
    listen: (channel, handlers) => engine.listen(channel, handlers),
    close: () => engine.close(),
    [Symbol.asyncDispose]: () => engine.close(),
  }
}

const OUTAGE_MS = 10_000

/** A session that reads the tables of a server of its own. */
async function connectObserver(
  url: string,
  schema: string,
): Promise<AsyncDisposable & { readonly sql: Client }> {
  const sql = new Client({ connectionString: url })
  sql.on('error', () => undefined)
  await sql.connect()
  await sql.query(`set search_path to ${schema}`)
  return { sql, [Symbol.asyncDispose]: () => sql.end() }
}
