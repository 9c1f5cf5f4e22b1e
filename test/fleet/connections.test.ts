// @module-tag slow
import { Client, Pool } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { createSharedDatabase } from '../../src/client.ts'
import type { Clock } from '../../src/core/time/clock.ts'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { createEngine } from '../../src/database/connect.ts'
import type { Database } from '../../src/database/connect.ts'
import { quoted } from '../../src/database/namespace.ts'
import { ClosedError, defineJob, typed } from '../../src/index.ts'
import type { Mill, OpenOptions } from '../../src/index.ts'
import { openSettings } from '../../src/open-options.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { gate } from '../support/gate.ts'
import { endKeptClients } from '../support/kept-clients.ts'
import { pgBouncerVersion, startPgBouncer } from '../support/pgbouncer.ts'
import { proxyTo } from '../support/proxy.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { freshMember } from './setup.ts'

const ship = defineJob('ship', { input: typed<number>() })
const range = (length: number): number[] => Array.from({ length }, (_, index) => index)
const freshSchema = async (): Promise<string> => (await freshMember()).schema

/** Returns a function that opens the member with a schema. */
async function share(
  database: Database | undefined,
  options: OpenOptions = {},
  clock?: Clock,
): Promise<(schema: string) => Promise<Mill>> {
  const settings = openSettings({ logger: false, startCheck: 'version', ...options }, false)
  const engine = await (database === undefined ? createEngine() : createEngine(database))
  const shared = createSharedDatabase(engine, settings, clock)
  const mills: Mill[] = []
  onTestFinished(async () => {
    await Promise.all(mills.map((mill) => mill.close()))
    await shared.close()
  })
  return async (schema) => {
    const mill = await shared.connect({ ...settings, schema }, schema)
    mills.push(mill)
    return mill
  }
}

async function connectionNames(url: string): Promise<readonly unknown[]> {
  const rows = await runSql(
    url,
    `select application_name as name from pg_stat_activity
     where datname = current_database() and application_name like 'millrace %'`,
  )
  return rows.map(({ name }) => name)
}

/** Locks all tables of a schema, until the returned function is called. */
async function lockTables(url: string, schema: string): Promise<() => Promise<void>> {
  const holder = new Client(url).on('error', () => undefined)
  await holder.connect()
  onTestFinished(() => holder.end())
  const { rows } = await holder.query(
    `select string_agg(format('%I.%I', schemaname, tablename), ', ') as names from pg_tables where schemaname = $1`,
    [schema],
  )
  await until(() => holder.query(`rollback; begin; lock table ${rows[0].names} nowait`))
  return async () => void (await holder.query('rollback'))
}

async function runOne(mill: Mill): Promise<void> {
  const { id } = await mill.enqueue(ship, 1)
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
}

const startWorker = (mill: Mill): Promise<unknown> =>
  mill
    .worker()
    .handle(ship, (_, run) => run.transaction(async () => undefined))
    .start()

test('members on a pool have one connection for each purpose, and keep none for their start checks', async () => {
  const url = await databaseOfFile()
  // Earlier test files may have left idle connections with the names of lanes.
  await endKeptClients()
  const pool = new Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  const schemas = [await freshSchema(), await freshSchema(), await freshSchema()]
  const mills = await Promise.all(schemas.map(await share(pool, { startCheck: 'full' })))
  for (const mill of mills) await startWorker(mill).then(() => runOne(mill))
  await until(async () => {
    const names = await connectionNames(url)
    expect(names).toContain('millrace listen')
    expect(names).not.toContain('millrace check')
    const lanes = names.filter((name) => name !== 'millrace transaction')
    expect(lanes).toEqual([...new Set(lanes)])
    return true
  })
})

test('after one member has closed, another is still woken by notifications', async () => {
  const url = await databaseOfFile()
  const [first, second] = [await freshSchema(), await freshSchema()]
  // The clock stands still, so nothing polls.
  const clock = createManualClock(Date.now())
  const connect = await share(url, {}, clock)
  const [acme, globex] = [await connect(first), await connect(second)]
  const producer = await (await share(url, {}, clock))(second)
  for (const mill of [acme, globex]) await startWorker(mill)
  await runOne(producer)
  await acme.close()
  await expect(acme.jobs.stats()).rejects.toThrow(ClosedError)
  await runOne(producer)
  await runOne(producer)
  const reopened = await connect(first)
  await startWorker(reopened)
  await runOne(reopened)
})

test('with the smallest budget, a handler opens another member inside its transaction', async () => {
  const [first, second] = [await freshSchema(), await freshSchema()]
  const connect = await share(await databaseOfFile(), { connections: 4 })
  const acme = await connect(first)
  let globex: Mill | undefined
  await acme
    .worker()
    .handle(ship, (_, run) => run.transaction(async () => void (globex = await connect(second))))
    .start()
  await runOne(acme)
  expect(await globex?.enqueue(ship, 1)).toHaveProperty('id')
})

test("the input of one member's enqueueMany may call that of another", async () => {
  const [first, second] = [await freshSchema(), await freshSchema()]
  const connect = await share(await databaseOfFile())
  const [acme, globex] = [await connect(first), await connect(second)]
  async function* inputs(inner?: Mill): AsyncGenerator<number> {
    yield* range(5_001)
    await inner?.enqueueMany(ship, inputs())
  }
  expect(await acme.enqueueMany(ship, inputs(globex))).toHaveLength(5_001)
})

test.for(['locked', 'locked behind a pooler', 'on a silent server'])(
  'while a member is %s for 60 seconds, another keeps its lease',
  async (fault, { skip }) => {
    const isPooled = fault.endsWith('pooler')
    if (isPooled && pgBouncerVersion() === undefined) skip()
    const url = await databaseOfFile()
    const [first, second] = [await freshSchema(), await freshSchema()]
    const between = isPooled
      ? await startPgBouncer(url, { mode: 'transaction' })
      : await proxyTo(url)
    onTestFinished(async () => between[Symbol.asyncDispose]())
    const clock = createManualClock(Date.now())
    const options = { connections: 4, wake: 'poll' } as const
    const connect = await share(between.url, options, clock)
    const isSilent = fault.endsWith('server') && 'delay' in between
    const acme = await connect(first)
    const globex = await (isSilent ? await share(url, options, clock) : connect)(second)
    const long = defineJob('long', { lease: '45s' })
    using finish = gate()
    const signals: AbortSignal[] = []
    for (const mill of [globex, acme]) {
      const started = signals.length
      await mill.enqueue(long)
      await mill
        .worker()
        .handle(long, (_, run) => {
          signals.push(run.signal)
          return finish.enter('long')
        })
        .start()
      await until(() => signals.length > started)
    }

    if (isSilent) between.delay(Infinity)
    const repair = isSilent ? async () => between.delay(0) : await lockTables(url, first)
    // On a silent server, calls would time out on the machine's timers.
    const count = isSilent ? 0 : 50
    const calls = Promise.allSettled(
      range(count).flatMap((n) => [acme.enqueue(ship, n), acme.queues.list()]),
    )
    for (const _ of range(3)) {
      clock.advance(20_000)
      const renewed = `select from ${quoted(second)}.leases where lease_ends_at > $1`
      await until(
        async () => (await runSql(url, renewed, [new Date(clock.now() + 40_000)])).length,
        { every: 50 },
      )
      await globex.enqueue(ship, 1)
    }
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, true])

    await repair()
    finish.open()
    const ticker = setInterval(() => clock.advance(100), 10)
    try {
      expect((await calls).filter(({ status }) => status === 'rejected')).toEqual([])
      await Promise.all([acme.close(), globex.close()])
    } finally {
      clearInterval(ticker)
    }
    expect(
      await runSql(url, `select from ${quoted(first)}.ready where kind = 'ship'`),
    ).toHaveLength(count)
  },
)

test('a member that is locked at its start does not keep another from opening', async () => {
  const url = await databaseOfFile()
  const [first, second] = [await freshSchema(), await freshSchema()]
  const connect = await share(url, { connections: 4, startCheck: 'full' })
  const unlock = await lockTables(url, first)
  const [acme] = await Promise.all([connect(first), connect(second).then(unlock)])
  expect(await acme.enqueue(ship, 1)).toHaveProperty('id')
})

test('an outage is logged once for all members, and they work again afterwards', async () => {
  const schemas = [await freshSchema(), await freshSchema(), await freshSchema()]
  let isDown = false
  const fields = Buffer.from('SFATAL\0C57P03\0Mthe database system is starting up\0\0')
  const rejection = Buffer.concat([Buffer.from([69, 0, 0, 0, fields.length + 4]), fields])
  const proxy = await proxyTo(await databaseOfFile(), {
    reject: () => (isDown ? rejection : undefined),
  })
  onTestFinished(() => proxy.close())
  const warnings: string[] = []
  const warn = (facts: object, message: string): void =>
    void ('error' in facts && warnings.push(message))
  const logger = { error: warn, warn, info() {}, debug() {} }
  const mills = await Promise.all(schemas.map(await share(proxy.url, { logger })))
  for (const mill of mills) await startWorker(mill).then(() => runOne(mill))
  isDown = true
  const before = proxy.connections
  proxy.reset()
  await until(() => proxy.connections > before + 8)
  const logged = [...warnings]
  isDown = false
  await Promise.all(mills.map(runOne))
  expect(logged).toEqual([expect.stringContaining('the connection to the database failed')])
})

test('members share an embedded database', async () => {
  const connect = await share(undefined, { migrate: 'auto' })
  const [acme, globex] = await Promise.all([connect('millrace'), connect('globex')])
  for (const mill of [acme, globex]) await startWorker(mill).then(() => runOne(mill))
  await acme.close()
  await expect(runOne(globex)).resolves.toBeUndefined()
})

test('an enqueue that has waited for a lock writes no expired lease, which others would recover as a crash', async () => {
  const [url, schema] = [await databaseOfFile(), await freshSchema()]
  const clock = createManualClock(Date.now())
  const mill = await (await share(url, { wake: 'listen' }, clock))(schema)
  await mill
    .worker()
    .handle(ship, () => undefined)
    .start()
  // Until the worker is idle, so that the insert would give it the job.
  const statements = `select from pg_stat_activity where datname = current_database() and application_name = 'millrace enqueue' and strpos(query, $1) > 0`
  const isDirect = async (): Promise<boolean> =>
    (await runSql(url, statements, [`into ${quoted(schema)}."leases"`])).length > 0
  await until(() => runOne(mill).then(isDirect))
  const alter = `alter table ${quoted(schema)}.leases`
  await runSql(
    url,
    `${alter} add constraint recent check (started_at > '${new Date(clock.now()).toISOString()}')`,
  )
  onTestFinished(async () => void (await runSql(url, `${alter} drop constraint recent`)))
  const unlock = await lockTables(url, schema)
  const enqueued = mill.enqueue(ship, 1, { lease: '3s' })
  const isWaiting = async (condition: string): Promise<boolean> =>
    (await runSql(url, `${statements} and wait_event_type = 'Lock' and ${condition}`, [schema]))
      .length > 0
  await until(() => isWaiting('true'))
  clock.advance(4_000)
  await until(() => isWaiting(`query not like '%into ${quoted(schema)}."leases"%'`))
  await unlock()
  const { id } = await enqueued
  await until(async () =>
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 }),
  )
})
