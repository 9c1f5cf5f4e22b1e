import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { locate, visitMembers } from '../../src/cli/fleet/visit-members.ts'
import { migrateUp } from '../../src/database/migrate/migrate.ts'
import { parseMigration, releasedMigrations } from '../../src/database/migration-files.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { DatabaseError } from '../../src/errors.ts'
import type { ResolvedMember } from '../../src/fleet/members.ts'
import { freshDatabase } from '../support/database.ts'
import { sessionOn } from '../support/migrated.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'

function memberAt(database: string, name = 'acme'): ResolvedMember {
  return { name, database, schema: name, prefix: '', databaseKey: database }
}

// Ten databases on one server, with three members each. Nothing connects to them.
const members = Array.from({ length: 30 }, (_, index) =>
  memberAt(`postgres://db/app${index % 10}`, `m${index}`),
)

test('two members per database and four databases per server are visited concurrently', async () => {
  const active = new Set<ResolvedMember>()
  const max = { server: 0, database: 0 }
  await visitMembers(
    { members, invalid: new Map(), connect: async () => undefined },
    async (member) => {
      active.add(member)
      max.server = Math.max(max.server, active.size)
      max.database = Math.max(
        max.database,
        [...active].filter((each) => each.database === member.database).length,
      )
      await nextTurn()
      active.delete(member)
    },
  )
  expect(max).toEqual({ server: 8, database: 2 })
})

test.each([
  ['a timeout of a connection skips the server', { sqlstate: null, statement: null }, 8],
  ['a rejected login skips only its database', { sqlstate: '28P01', statement: null }, 20],
  ['a timeout of a statement skips nothing', { sqlstate: null, statement: 'stats' }, 30],
])('%s', async (_title, facts, expected) => {
  const error = new DatabaseError('failed', { ...facts, retryable: true, outcomeUnknown: false })
  let attempts = 0
  function connect(): Promise<never> {
    attempts += 1
    return Promise.reject(error)
  }
  const outcomes = await visitMembers(
    { members, invalid: new Map(), connect },
    async () => undefined,
  )
  expect(attempts).toBe(expected)
  expect(outcomes).toEqual(members.map(({ name }) => ({ member: name, error })))
})

test.each([
  ['postgres://app:se@cret@a:1,b:2/shop?sslmode=require', 'a:1,b:2/shop'],
  ['postgres://app:se&cr=et@db/shop', 'db/shop'],
  ['postgres://db/shop?password=se@cret', 'db/shop'],
  ['postgres:///shop?host=db&port=7', 'db:7/shop'],
])('the database of %s is shown as %s', (url, name) => {
  expect(locate(memberAt(url)).database).toBe(name)
})

test(
  'two members of one database build indexes concurrently without a deadlock',
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase()
    await using first = await sessionOn(database.url)
    await using second = await sessionOn(database.url)
    await using reader = await sessionOn(database.url)
    const both = [
      [first, createNamespace('a')],
      [second, createNamespace('b')],
    ] as const
    const released = await releasedMigrations()
    // The build of a partial index waits for other builds, even those on other tables.
    const added = parseMigration(
      '9999-index.sql',
      `-- compatible-from: 1
create index if not exists {{extra}} on millrace.queues (queue) where queue <> '';`,
    )
    for (const [session, namespace] of both) {
      await migrateUp(session, namespace)
      // An invalid index is rebuilt concurrently, as on a large table.
      await session.execute(
        namespace.apply(`create index extra on millrace.queues (queue);
      update pg_index set indisvalid = false where indexrelid = 'millrace.extra'::regclass`),
      )
    }
    const { running } = await reader.transaction(async (transaction) => {
      await transaction.execute('declare old_snapshot cursor for select from pg_class')
      const started = Promise.allSettled(
        both.map(([session, namespace]) =>
          migrateUp(session, namespace, { migrations: [...released, added] }),
        ),
      )
      const waiting = `select from pg_stat_progress_create_index where datname = current_database() and phase = 'waiting for old snapshots'`
      await until(async () => (await runSql(database.url, waiting)).length === 2)
      return { running: started }
    })
    expect(await running).toMatchObject(both.map(() => ({ value: { applied: [added.name] } })))
  },
)
