import { expect, test } from 'vitest'
import type { Session } from '../../../src/database/database.ts'
import { createEngine } from '../../../src/database/connect.ts'
import { LAST_RELEASE } from '../../../src/database/last-release.ts'
import { migrateUp, MIGRATION_SESSION } from '../../../src/database/migrate/migrate.ts'
import { readHistory } from '../../../src/database/migrate/migration-history.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { migrations, open } from '../../../src/index.ts'
import { WORKER_ALIVE_TTL_MS } from '../../../src/jobs/inspect/known-workers.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { startPglite } from '../../support/pglite.ts'
import { laterMigration, withLater } from '../../support/migrations.ts'
import { runSql } from '../../support/sql.ts'

const SLOW = { tags: ['slow'] }
const released = await releasedMigrations()
const namespace = createNamespace()
// Just after a release, the newest migration still names the release before it.
const PREVIOUS = released.at(-1)?.compatibleFrom ?? 0
const OLDER = PREVIOUS - 3
const CURE = `are live: old. Stop all processes of that release, or upgrade them to ${LAST_RELEASE.version} first.`

/** The row of a worker, in the columns that `workers` has at any version. */
const report = (worker: string, version: number): string => `
  insert into millrace.workers
  select * from json_populate_record(null::millrace.workers, json_build_object(
    'worker', '${worker}', 'started_at', now(), 'seen_at', now(), 'concurrency', 1, 'busy', 0,
    'queues', '{}'::json, 'kinds', '{}'::json, 'schema_version', ${version}
  ))`

async function installWithWorker(session: Session, version: number): Promise<void> {
  await migrateUp(session, namespace, { migrations: released.slice(0, version) })
  await session.execute(report('old', version))
}

const versionIn = async (session: Session) => (await readHistory(session, namespace)).length

test('migrate up applies nothing while a worker before the previous release is live, and names the cure', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await using tables = migrations(database.url)
  await installWithWorker(session, OLDER)
  await session.execute(report('previous', PREVIOUS))
  const age = (ms: number) =>
    session.execute(
      `update millrace.workers set seen_at = now() - interval '${ms} ms' where worker = 'old'`,
    )
  await age(WORKER_ALIVE_TTL_MS - 30_000)

  const refusal = { code: 'MIGRATION', message: expect.stringContaining(CURE) }
  await expect(tables.up()).rejects.toMatchObject(refusal)
  await expect(open(database.url, { migrate: 'auto', logger: false })).rejects.toMatchObject(
    refusal,
  )
  expect(await tables.status()).toMatchObject({
    version: OLDER,
    problems: [{ code: 'behind', what: expect.stringContaining(CURE) }],
  })

  await age(WORKER_ALIVE_TTL_MS)
  expect((await tables.status()).problems[0]?.what).not.toContain('live')
  expect((await tables.up()).applied).toHaveLength(released.length - OLDER)
})

// `migrate grants` of the last release names each of its tables and functions.
test('the migrations keep every table, view and function that the last release has not marked as unused', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  const objects = `
    select name, coalesce(comment, '') ~ 'It stays until the next release' as is_unused from (
      select oid::regprocedure::text, obj_description(oid, 'pg_proc') from pg_proc where pronamespace = 'millrace'::regnamespace
      union all
      select relname::text, obj_description(oid, 'pg_class') from pg_class
      where relnamespace = 'millrace'::regnamespace and relkind in ('r', 'v', 'S')
    ) o (name, comment)`
  const last = released.slice(0, LAST_RELEASE.newestMigration)
  await migrateUp(session, namespace, { migrations: last })
  const used = (await runSql(database.url, objects)).filter((row) => row['is_unused'] === false)

  await migrateUp(session, namespace)

  const kept = new Set((await runSql(database.url, objects)).map(({ name }) => name))
  expect(used.length).toBeGreaterThan(100)
  expect(used.filter(({ name }) => !kept.has(name))).toEqual([])
})

test('a killed worker does not block the upgrade of an embedded database', async () => {
  await using embedded = await startPglite()
  {
    await using engine = await createEngine(embedded)
    await using session = await engine.connect(MIGRATION_SESSION)
    await installWithWorker(session, OLDER)
  }
  await using tables = migrations(embedded)
  expect((await tables.status()).problems[0]?.what).not.toContain('live')

  await (await open(embedded, { migrate: 'auto', logger: false })).close()

  expect((await tables.status()).problems).toEqual([])
})

test('a worker of a release that reports no version is too old', SLOW, async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await installWithWorker(session, 21)

  await expect(migrateUp(session, namespace)).rejects.toThrow(CURE)
  expect(await versionIn(session)).toBe(21)
})

test('tables from before the table of workers are migrated', SLOW, async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await migrateUp(session, namespace, { migrations: released.slice(0, 1) })

  expect((await migrateUp(session, namespace)).applied).toHaveLength(released.length - 1)
})

test('a refusal does not restore a lost history', SLOW, async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await installWithWorker(session, OLDER)
  await session.execute('delete from millrace.migrations')

  await expect(migrateUp(session, namespace)).rejects.toThrow(CURE)
  expect(await versionIn(session)).toBe(0)
})

test('a worker that starts between two migrations stops the incompatible one', SLOW, async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await migrateUp(session, namespace)
  const newest = released.length
  const later = await withLater(
    laterMigration(newest + 1, report('old', newest), newest),
    laterMigration(newest + 2, 'select 1', newest + 1),
  )

  await expect(migrateUp(session, namespace, { migrations: later })).rejects.toThrow('live: old')
  expect(await versionIn(session)).toBe(newest + 1)
})
