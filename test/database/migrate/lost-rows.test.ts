// @module-tag slow
import { expect, test } from 'vitest'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { checkDatabase } from '../../../src/database/verify/check.ts'
import { open } from '../../../src/index.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { laterMigration, withLater } from '../../support/migrations.ts'
import { runSql } from '../../support/sql.ts'

const released = await releasedMigrations()
const namespace = createNamespace()

const DEFINITIONS = `
  select pg_get_functiondef(oid) from pg_proc where pronamespace = 'millrace'::regnamespace
  union all select definition from pg_views where schemaname = 'millrace'
  union all select indexdef from pg_indexes where schemaname = 'millrace'
  union all select pg_get_constraintdef(oid) from pg_constraint where connamespace = 'millrace'::regnamespace
  union all select pg_get_triggerdef(oid) from pg_trigger where not tgisinternal
  union all select name || checksum from millrace.migrations
  order by 1`

test(
  'whichever rows of the history are missing, the advised command works and changes no object',
  { timeout: 120_000 },
  async () => {
    await using database = await freshDatabase()
    await using session = await sessionOn(database.url)
    await migrateUp(session, namespace)
    const before = await runSql(database.url, DEFINITIONS)

    for (const rows of [
      ...released.map(({ id }) => `id = ${id}`),
      'id > 5',
      'id > 19',
      'id > 87',
      'id > 95',
      'id < 20',
    ]) {
      await session.execute(`delete from millrace.migrations where ${rows}`)
      const commands = (await checkDatabase(session, namespace)).map(({ command }) => command)
      expect(commands.join('\n')).toMatch(/^(?:.* migrate up(?: --late)?\n?)+$/)

      await migrateUp(session, namespace, { late: commands[0]?.endsWith('--late') })

      expect([rows, await runSql(database.url, DEFINITIONS)]).toEqual([rows, before])
    }
  },
)

test.each([6, 7, 16])(
  'version %i without its last row is restored and upgraded',
  async (version) => {
    await using database = await freshDatabase()
    await using session = await sessionOn(database.url)
    await migrateUp(session, namespace, { migrations: released.slice(0, version) })
    await session.execute(`delete from millrace.migrations where id = ${version}`)

    expect(await migrateUp(session, namespace)).toEqual({
      restored: 1,
      applied: released.slice(version).map(({ name }) => name),
    })
  },
)

test("open() names the lost row, and migrate: 'auto' restores it", async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await migrateUp(session, namespace)
  await session.execute('delete from millrace.migrations where id = 16')

  await expect(open(database.url)).rejects.toThrow(/0016.* was applied, but its row/)
  await (await open(database.url, { migrate: 'auto' })).close()
})

test('a migration that was skipped is applied, not only recorded', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await migrateUp(session, namespace, { migrations: released.filter(({ id }) => id !== 19) })

  expect(await migrateUp(session, namespace, { late: true })).toEqual({
    applied: ['0019-deaths-in-order.sql'],
  })
})

test('a migration does not run again if a later one has replaced its function', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  const sql = `create or replace function millrace.readable(document json) returns json return '1'::json`
  const migrations = await withLater(laterMigration(released.length + 1, sql))
  await migrateUp(session, namespace, { migrations })
  await session.execute('delete from millrace.migrations where id = 14')

  expect(await migrateUp(session, namespace, { migrations })).toEqual({
    applied: [],
    restored: 1,
  })
})
