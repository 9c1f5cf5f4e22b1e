import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PGlite } from '@electric-sql/pglite'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { connect } from '../../../src/client.ts'
import { createEngine } from '../../../src/database/connect.ts'
import { createMaintenance } from '../../../src/database/drivers/pglite/maintenance.ts'
import { openPgliteConnection } from '../../../src/database/drivers/pglite/pglite-connection.ts'
import { startPglite } from '../../../src/database/drivers/pglite/start-pglite.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { defineJob, diagnose, open, typed } from '../../../src/index.ts'
import { openSettings } from '../../../src/open-options.ts'

const webhook = defineJob('webhook', { input: typed<string>() })
const BODY = randomBytes(75_000).toString('base64')
const FIVE_MEGABYTES = Array.from({ length: 50 }, () => BODY)
const JOBS_MB = `(pg_total_relation_size('millrace.jobs') / 1e6)::int`
const MAKE_DUE = `select pg_logical_emit_message(true, 'test', ''), pg_switch_wal()`
const USE_XIDS = `do $$ begin for i in 1..11000 loop perform pg_current_xact_id(); commit; end loop; end $$`
const POLL = { timeout: 60_000, interval: 500 }

async function openOwn(database: string) {
  const engine = await createEngine(database)
  const mill = await connect(engine, openSettings({}, true))
  onTestFinished(() => mill.close())
  const session = await engine.connect({ purpose: 'test', timeoutMs: 30_000 })
  async function read(sql: string): Promise<unknown> {
    const rows = await session.query({ name: 'read', text: `select (${sql}) as value`, values: [] })
    return rows[0]?.['value']
  }
  return { mill, session, read }
}

function createDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-maintenance-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

test('a client without a worker vacuums, freezes and takes checkpoints', async () => {
  const { mill, session, read } = await openOwn('memory:')
  await mill.enqueueMany(webhook, FIVE_MEGABYTES)
  await mill.jobs.remove({ kind: webhook })
  await session.execute(USE_XIDS)
  const frozenAndCheckpointed = `select least(datfrozenxid::text::int, split_part(next_xid, ':', 2)::int)
    from pg_database, pg_control_checkpoint() where datname = current_database()`
  const afterWrite = () => session.execute(MAKE_DUE).then(() => read(frozenAndCheckpointed))
  await expect.poll(afterWrite, POLL).toBeGreaterThan(10_000)
  expect(await read(JOBS_MB)).toBe(0)
})

// The templates are advanced after the vacuums, so this takes several passes.
test('the oldest transaction id of all databases advances', { tags: ['slow'] }, async () => {
  const { session, read } = await openOwn('memory:')
  async function afterWrite(): Promise<unknown> {
    await session.execute(USE_XIDS)
    await session.execute(MAKE_DUE)
    return read('select oldest_xid::text::int from pg_control_checkpoint()')
  }
  await expect.poll(afterWrite, POLL).toBeGreaterThan(10_000)
})

describe('a directory', { tags: ['slow'] }, () => {
  test('does not grow under short-lived clients', async () => {
    const directory = createDirectory()
    for (let round = 0; round < 4; round += 1) {
      const { mill, read } = await openOwn(directory)
      expect(await read(JOBS_MB)).toBeLessThan(12)
      await mill.enqueueMany(webhook, FIVE_MEGABYTES)
      await mill.jobs.remove({ kind: webhook })
      await mill.close()
    }
  })

  test('is caught up by its first writer, not by readers, and a used template keeps its age', async () => {
    const directory = createDirectory()
    await (await open(directory, { durable: false })).close()
    const template = await PGlite.create(directory, { database: 'template1' })
    await template.exec('create table notes as select 1')
    await template.exec(USE_XIDS)
    await template.close()
    const old = `select string_agg(datname, ' ' order by datname) from pg_database where age(datfrozenxid) > 10000`

    const reader = await openOwn(directory)
    await reader.mill.jobs.count()
    await reader.mill.close()
    await diagnose(directory)
    const writer = await openOwn(directory)
    expect(await writer.read(old)).toBe('postgres template0 template1')
    await writer.mill.enqueue(webhook, 'small')
    await writer.mill.close()
    expect(await (await openOwn(directory)).read(old)).toBe('template1')
  })
})

describe("the caller's PGlite", () => {
  let database: PGlite
  beforeAll(async () => {
    database = (await startPglite({ withTables: true, durable: false })).database
    await (await open(database, { migrate: 'auto' })).close()
    await database.exec('create table millrace.notes as select 1 as id')
  })
  afterAll(() => database.close())

  const read = async (sql: string): Promise<unknown> =>
    (await database.query<{ value: unknown }>(`select (${sql}) as value`)).rows[0]?.value
  const vacuums = async (table: string): Promise<number> =>
    Number(await read(`pg_stat_get_vacuum_count('millrace.${table}'::regclass)`))

  async function startMaintenance() {
    const warn = vi.fn<() => void>()
    const connection = await openPgliteConnection({ instance: database }, false)
    onTestFinished(() => connection.close())
    const maintenance = await createMaintenance(
      connection,
      new Map([['', createNamespace()]]),
      warn,
    )
    return { maintenance, warn, before: await vacuums('migrations') }
  }

  test('has only our tables vacuumed, and the planner does not learn that they are empty', async () => {
    const mill = await open(database)
    await mill.enqueueMany(webhook, FIVE_MEGABYTES)
    await mill.jobs.remove({ kind: webhook })
    await database.exec(MAKE_DUE)
    await mill.close()
    expect(await read(JOBS_MB)).toBe(0)
    expect(await vacuums('notes')).toBe(0)
    expect(await read(`select max(reltuples) from pg_class where relname like 'ready%'`)).toBe(-1)
  })

  test('is not vacuumed while nothing is written', async () => {
    const { maintenance, before } = await startMaintenance()
    await database.exec('checkpoint; select pg_switch_wal()')
    await maintenance.finish()
    expect(await vacuums('migrations')).toBe(before)
  })

  test('keeps a raw transaction that begins just before a pass', async () => {
    const { maintenance, warn, before } = await startMaintenance()
    await database.exec(MAKE_DUE)
    await Promise.all([database.exec('begin; delete from millrace.notes'), maintenance.finish()])
    expect(await read('select count(*) from millrace.notes')).toBe(0)
    await database.exec('rollback')
    expect(await read('select count(*) from millrace.notes')).toBe(1)
    await maintenance.finish()
    expect(await vacuums('migrations')).toBe(before + 1)
    expect(warn).not.toHaveBeenCalled()
  })

  test('can close a client inside a transaction', async () => {
    const { maintenance, before } = await startMaintenance()
    await database.exec(MAKE_DUE)
    await database.transaction(() => maintenance.finish())
    expect(await vacuums('migrations')).toBe(before)
  })

  test('stays usable after a failed step, which is logged', async () => {
    const { maintenance, warn } = await startMaintenance()
    await database.exec(`${MAKE_DUE}; set default_transaction_read_only = on`)
    await maintenance.finish()
    await database.exec('reset default_transaction_read_only')
    expect(warn).toHaveBeenCalledOnce()
    expect(await read('select count(*) from millrace.notes')).toBe(1)
  })

  test('is not said to have autovacuum', async () => {
    expect(JSON.stringify(await diagnose(database))).toContain('PGlite has no autovacuum')
  })
})
