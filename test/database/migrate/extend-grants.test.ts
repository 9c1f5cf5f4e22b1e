// @module-tag slow
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { grantRole } from '../../../src/database/migrate/grants.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { exportMigrations } from '../../../src/database/migrate/migration-export.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { checkDatabase } from '../../../src/database/verify/check.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { laterMigration, withLater } from '../../support/migrations.ts'
import { createRole } from '../../support/roles.ts'

const released = await releasedMigrations()
const namespace = createNamespace()

/** The tables of a version, and a role with the grants of that version. */
async function setup(version = 11) {
  const database = await freshDatabase()
  const owner = await sessionOn(database.url)
  await migrateUp(owner, namespace, { migrations: released.slice(0, version) })
  const app = await createRole(database, 'app')
  await app.grantAsReleased(namespace)
  return {
    database,
    owner,
    app,
    async [Symbol.asyncDispose]() {
      await owner.close()
      await app[Symbol.asyncDispose]()
      await database.drop()
    },
  }
}

test.each([11, 21])(
  'after an upgrade from version %i the role has exactly the privileges of migrate grants',
  async (version) => {
    await using t = await setup(version)
    await using control = await createRole(t.database, 'control')

    expect(await migrateUp(t.owner, namespace)).toMatchObject({ granted: [t.app.name] })

    await grantRole(t.owner, namespace, control.name)
    expect(await t.app.privileges()).toEqual(await control.privileges())
    expect(await migrateUp(t.owner, namespace)).toEqual({ applied: [] })
  },
)

test.each([
  'revoke insert, update, delete on all tables in schema millrace',
  'revoke delete on millrace.finished',
  'revoke all on millrace.outbox_inbox, millrace.outbox_line, millrace.outbox_heads',
  'revoke usage on schema millrace',
])('a role gains nothing after: %s', async (revoke) => {
  await using t = await setup()
  await t.owner.execute(`${revoke} from ${t.app.name}`)
  const before = await t.app.privileges()

  expect(await migrateUp(t.owner, namespace)).not.toHaveProperty('granted')
  expect(await t.app.privileges()).toEqual(before)
})

test.each([
  'all on millrace.decisions',
  'delete on millrace.steps',
  'all on millrace.environments',
  'all on function millrace.readable',
])('a revoked right is not granted again: %s', async (right) => {
  await using t = await setup()
  await migrateUp(t.owner, namespace)
  await t.owner.execute(`revoke ${right} from ${t.app.name}`)

  expect(await migrateUp(t.owner, namespace)).toEqual({ applied: [] })
})

test('a group gets the privileges, but not its members, PUBLIC or the role of another prefix', async () => {
  await using t = await setup()
  await using member = await createRole(t.database, 'member')
  await using neighbour = await createRole(t.database, 'neighbour')
  await t.owner.execute(`grant ${t.app.name} to ${member.name};
    grant usage on schema millrace to public; grant all on all tables in schema millrace to public`)
  const other = createNamespace('millrace', 'other_')
  await migrateUp(t.owner, other)
  await grantRole(t.owner, other, neighbour.name)

  expect(await migrateUp(t.owner, namespace)).toMatchObject({ granted: [t.app.name] })

  await using session = await sessionOn(member.url)
  expect(await checkDatabase(session, namespace)).toEqual([])
})

test('default privileges that give a part of the privileges do not hide the role', async () => {
  await using t = await setup()
  await t.owner.execute(`alter default privileges grant select on tables to ${t.app.name}`)
  await migrateUp(t.owner, namespace)
  expect(await t.app.privileges()).toContain('steps INSERT')
})

test('a read-only role follows upgrades by default privileges, and stays read-only', async () => {
  await using t = await setup()
  await using reader = await createRole(t.database, 'reader')
  await t.owner.execute(`grant usage on schema millrace to ${reader.name};
    grant select on all tables in schema millrace to ${reader.name};
    alter default privileges in schema millrace grant select on tables to ${reader.name}`)

  await migrateUp(t.owner, namespace)

  await using session = await sessionOn(reader.url)
  expect(await checkDatabase(session, namespace)).toEqual([])
  expect((await reader.privileges()).filter((each) => !each.endsWith(' SELECT'))).toEqual([])
})

test('grants are committed with their migration, even if a later one fails', async () => {
  await using t = await setup()
  const migrations = await withLater(laterMigration(released.length + 1, 'select 1 / 0'))
  await expect(migrateUp(t.owner, namespace, { migrations })).rejects.toThrow('division by zero')
  expect(await t.app.privileges()).toContain('steps INSERT')
})

test('after exported migrations, migrate up adds the grants once, also in two processes', async () => {
  await using t = await setup()
  const directory = await mkdtemp(join(tmpdir(), 'millrace-export-'))
  const files = await exportMigrations(directory, namespace)
  for (const file of files.slice(11)) await t.owner.execute(await readFile(file, 'utf8'))
  await rm(directory, { recursive: true })
  await using session = await sessionOn(t.app.url)
  await using second = await sessionOn(t.database.url)
  expect(await migrateUp(session, namespace)).toEqual({ applied: [] })
  expect(await checkDatabase(session, namespace)).toMatchObject([{ code: 'unreadable' }])

  const results = await Promise.all([t.owner, second].map((each) => migrateUp(each, namespace)))

  expect(results.flatMap(({ granted }) => granted ?? [])).toEqual([t.app.name])
  expect(await checkDatabase(session, namespace)).toEqual([])
})
