// @module-tag slow
import { expect, test } from 'vitest'
import { checkDatabase } from '../../../src/database/verify/check.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { parseMigration, releasedMigrations } from '../../../src/database/migration-files.ts'
import type { Migration } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'

const namespace = createNamespace()

// More than 32 MB that are not compressed away.
const FILL = `insert into millrace.finished (job_id, state, kind, queue, finished_at, run, failures, note)
  select '01F' || lpad(i::text, 23, '0'), 'completed', 'greet', 'default', now(), 1, 0, repeat('x', 1800)
  from generate_series(1, 20000) i`
const ONE_MORE = (id: string): string =>
  `insert into millrace.finished (job_id, state, kind, queue, finished_at, run, failures)
   values ('01G${id.padStart(23, '0')}', 'completed', 'greet', 'default', now(), 1, 0)`
const FOUND = `select indisvalid as valid from pg_index where indexrelid = 'millrace.slow'::regclass`

async function withIndex(): Promise<readonly Migration[]> {
  const released = await releasedMigrations()
  const name = `${String(released.length + 1).padStart(4, '0')}-slow.sql`
  const sql = `-- compatible-from: 1
create index if not exists {{slow}} on millrace.finished (finished_at, kind);
comment on index millrace.slow is 'A test.';
`
  return [...released, parseMigration(name, sql)]
}

test('an index on a large table is built without blocking writers', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await using writer = await sessionOn(database.url)
  await migrateUp(session, namespace)
  await runSql(database.url, FILL)
  const migrations = await withIndex()

  const { running } = await writer.transaction(async (transaction) => {
    await transaction.execute(ONE_MORE('1'))
    const started = migrateUp(session, namespace, { migrations })
    await until(async () => {
      const rows = await runSql(
        database.url,
        `select from pg_stat_activity where datname = current_database()
           and query like 'create index concurrently%' and wait_event_type = 'Lock'`,
      )
      return rows.length > 0
    })
    // The build waits for the open transaction, and blocks no other session.
    await runSql(database.url, `set lock_timeout = '100ms'; ${ONE_MORE('2')}`)
    return { running: started }
  })

  expect(await running).toEqual({ applied: [migrations.at(-1)?.name] })
  expect(await runSql(database.url, FOUND)).toEqual([{ valid: true }])
})

test('one of several clients builds it, and an unfinished index is built again', async () => {
  await using database = await freshDatabase()
  const sessions = await Promise.all([1, 2, 3, 4].map(() => sessionOn(database.url)))
  const [first] = sessions
  if (first === undefined) throw new Error('there is no session')
  await migrateUp(first, namespace)
  await runSql(database.url, FILL)
  // The build fails at two equal values and leaves an invalid index.
  const abandoned = runSql(
    database.url,
    'create unique index concurrently slow on millrace.finished (kind)',
  )
  await expect(abandoned).rejects.toThrow('could not create unique index')
  expect(await runSql(database.url, FOUND)).toEqual([{ valid: false }])
  const migrations = await withIndex()

  const results = await Promise.all(
    sessions.map((session) => migrateUp(session, namespace, { migrations })),
  )

  expect(results.flatMap(({ applied }) => applied)).toEqual([migrations.at(-1)?.name])
  expect(await runSql(database.url, FOUND)).toEqual([{ valid: true }])
  expect(await checkDatabase(first, namespace)).toEqual([])
  const locks = await runSql(
    database.url,
    `select from pg_locks where locktype = 'advisory'
       and database = (select oid from pg_database where datname = current_database())`,
  )
  expect(locks).toEqual([])
  await Promise.all(sessions.map((session) => session.close()))
})

test('an invalid index on a small table is built again', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await migrateUp(session, namespace)
  await runSql(database.url, `${ONE_MORE('1')}; ${ONE_MORE('2')}`)
  const abandoned = runSql(
    database.url,
    'create unique index concurrently slow on millrace.finished (kind)',
  )
  await expect(abandoned).rejects.toThrow('could not create unique index')

  await migrateUp(session, namespace, { migrations: await withIndex() })

  expect(await runSql(database.url, FOUND)).toEqual([{ valid: true }])
})

test('a concurrent build that fails is not repeated under a lock, and the next run continues', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await using report = await sessionOn(database.url)
  await migrateUp(session, namespace, { migrations: (await releasedMigrations()).slice(0, 29) })
  await runSql(
    database.url,
    `insert into millrace.signals (job_id, name, sent_at, is_of_child, is_new, value)
    select i, 'paid', now(), false, false, to_json(repeat('x', 1800)) from generate_series(1, 17000) i`,
  )
  await report.execute('begin isolation level repeatable read; select 1')
  const messages: string[] = []

  const running = migrateUp(session, namespace, {
    onWait: ({ message }) => messages.push(message),
  }).catch((error: unknown) => error)
  const cancel = `select pg_cancel_backend(pid) from pg_stat_activity
    where datname = current_database() and query like 'create unique index concurrently%' and wait_event = 'virtualxid'`
  await until(async () => (await runSql(database.url, cancel)).length > 0)

  expect(await running).toMatchObject({ code: 'MIGRATION', migration: '0030-signal-keys.sql' })
  expect(messages.at(-1)).toContain('building the index signals_key on millrace.signals')
  await report.execute('commit')
  expect((await migrateUp(session, namespace)).applied[0]).toBe('0030-signal-keys.sql')
  expect(await checkDatabase(session, namespace)).toEqual([])
})
