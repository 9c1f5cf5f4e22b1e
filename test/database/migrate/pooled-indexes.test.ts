import postgres from 'postgres'
import { describe, expect, test } from 'vitest'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { migrations, open } from '../../../src/index.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { pgBouncerVersion, startPgBouncer } from '../../support/pgbouncer.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'

const SLOW = { tags: ['slow'] }
const INDEXING = '0030-signal-keys.sql'
const LOCKS = `select pid from pg_locks where locktype = 'advisory'
  and database = (select oid from pg_database where datname = current_database())`

/** A database whose next migration builds an index concurrently, behind a pooler that rotates its connections. */
async function beforeBuild(mode: 'transaction' | 'session' = 'transaction') {
  await using stack = new AsyncDisposableStack()
  const { url } = stack.use(await freshDatabase())
  await using session = await sessionOn(url)
  const earlier = (await releasedMigrations()).slice(0, 29)
  await migrateUp(session, createNamespace(), { migrations: earlier })
  // An invalid index is built concurrently whatever the size of its table.
  await session.execute(`create index signals_key on millrace.signals (job_id);
    update pg_index set indisvalid = false where indexrelid = 'millrace.signals_key'::regclass`)
  const settings = { server_round_robin: '1' }
  const pooler = stack.use(await startPgBouncer(url, { mode, settings }))
  await Promise.all(Array.from({ length: 5 }, () => runSql(pooler.url, 'select pg_sleep(0.1)')))
  return Object.assign(stack.move(), { url, pooledUrl: pooler.url })
}

async function up(database: Parameters<typeof migrations>[0]): Promise<readonly string[]> {
  await using migrator = migrations(database)
  return (await migrator.up()).applied
}

describe.skipIf(pgBouncerVersion() === undefined)('behind a pooler', () => {
  test('an index build leaves no lock', async () => {
    await using t = await beforeBuild()
    expect(await up(t.pooledUrl)).toContain(INDEXING)
    expect(await runSql(t.url, LOCKS)).toEqual([])
  })

  test.each(['transaction', 'session'] as const)(
    'in %s mode, one of several clients builds it',
    SLOW,
    async (mode) => {
      await using t = await beforeBuild(mode)
      const applied = await Promise.all([t.pooledUrl, t.pooledUrl, t.pooledUrl, t.url].map(up))
      expect(applied.flat().filter((name) => name === INDEXING)).toHaveLength(1)
      expect(await runSql(t.url, LOCKS)).toEqual([])
    },
  )

  test("open() with postgres.js and migrate: 'auto' leaves no lock", SLOW, async () => {
    await using t = await beforeBuild()
    const sql = postgres(t.pooledUrl, { prepare: false })
    await (await open(sql, { migrate: 'auto' })).close()
    await sql.end()
    expect(await runSql(t.url, LOCKS)).toEqual([])
  })

  test.each([
    [
      'is cancelled',
      'pg_cancel_backend(pid)',
      "query like 'create unique index concurrently%'",
      'MIGRATION',
    ],
    ['loses its lock', 'pg_terminate_backend(pid)', `pid in (${LOCKS})`, 'applied'],
  ])('a build that %s leaves no lock', SLOW, async (_name, action, target, expected) => {
    await using t = await beforeBuild()
    await using report = await sessionOn(t.url)
    await report.execute('begin isolation level repeatable read; select 1')
    const running = up(t.pooledUrl).then(
      () => 'applied',
      (error: { code: string }) => error.code,
    )
    const sessions = 'from pg_stat_activity where datname = current_database()'
    await until(
      async () =>
        (await runSql(t.url, `select ${sessions} and wait_event = 'virtualxid'`)).length > 0,
    )
    expect(await runSql(t.url, `select ${action} ${sessions} and ${target}`)).toHaveLength(1)
    await report.execute('commit')
    expect(await running).toBe(expected)
    expect(await runSql(t.url, LOCKS)).toEqual([])
    await up(t.pooledUrl)
    await (await open(t.url)).close()
  })

  test.each(['transaction', 'session'] as const)(
    'in %s mode, a pooler with one server connection gets an error that names the cure',
    SLOW,
    async (mode) => {
      await using t = await beforeBuild()
      const settings = { default_pool_size: '1', query_wait_timeout: '2' }
      await using small = await startPgBouncer(t.url, { mode, settings })
      await expect(up(small.url)).rejects.toThrow(/two server connections.*connect directly/)
      expect(await runSql(t.url, LOCKS)).toEqual([])
    },
  )

  test('a first installation needs only one server connection', SLOW, async () => {
    await using database = await freshDatabase()
    const settings = { default_pool_size: '1' }
    await using pooler = await startPgBouncer(database.url, { mode: 'transaction', settings })
    expect(await up(pooler.url)).toHaveLength((await releasedMigrations()).length)
  })
})
