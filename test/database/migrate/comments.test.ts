// @module-tag slow
import { expect, test } from 'vitest'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { runSql } from '../../support/sql.ts'

test('every table, view, function, column and index has a comment that says what it is for', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await migrateUp(session, createNamespace())

  const uncommented = await runSql(
    database.url,
    `
    select c.relname as name from pg_class c
    where c.relnamespace = 'millrace'::regnamespace and c.relkind in ('r', 'v', 'i')
      and obj_description(c.oid, 'pg_class') is null
    union all
    select p.proname from pg_proc p
    where p.pronamespace = 'millrace'::regnamespace and obj_description(p.oid, 'pg_proc') is null
    union all
    select c.relname || '.' || a.attname from pg_class c
    join pg_attribute a on a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped
    where c.relnamespace = 'millrace'::regnamespace and c.relkind = 'r'
      and col_description(c.oid, a.attnum) is null
    `,
  )

  expect(uncommented).toEqual([])
})

test('comments are rewritten in an escaped schema with a prefix, and missing objects are skipped', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  const namespace = createNamespace('app$', 'q_')
  const migrations = (await releasedMigrations()).filter(({ id }) => id < 59)
  await migrateUp(session, namespace, { migrations })
  await session.execute(
    'drop view app$.q_all_jobs cascade; drop index app$.q_ready_claim; drop function app$.q_cancel_job',
  )

  await migrateUp(session, namespace)

  const rows = await runSql(
    database.url,
    `select col_description('app$.q_jobs'::regclass, 2) as text`,
  )
  expect(rows).toEqual([{ text: 'The name given to `defineJob`.' }])
})
