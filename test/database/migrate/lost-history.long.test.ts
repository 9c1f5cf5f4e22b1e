import { expect, test } from 'vitest'
import { checkDatabase } from '../../../src/database/verify/check.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { readHistory } from '../../../src/database/migrate/migration-history.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { isShortRun } from '../../support/short-run.ts'
import { lastRelease } from '../../torture/migrations/earlier-version.ts'

const released = await releasedMigrations()
const namespace = createNamespace('work', 'a_')
const EMPTIED = 'delete from work.a_migrations'
const DROPPED = 'drop table work.a_migrations'

// Released migrations do not change, so a short run tries only some of them.
const FIRST_UNRELEASED = (lastRelease()?.newest ?? 0) + 1
const versions = released
  .map(({ id }) => id)
  .filter((id) => !isShortRun || id >= FIRST_UNRELEASED || id % 5 === 0)

// A migration that leaves no trace in the catalogue is applied again, so it must be repeatable.
test.each(versions)(
  'tables of version %i without a history are recognized and migrated to this release',
  async (version) => {
    await using database = await freshDatabase()
    await using session = await sessionOn(database.url)
    const losses = [EMPTIED, DROPPED].filter((_, index) => !isShortRun || index === version % 2)
    for (const loss of losses) {
      await session.execute('drop schema if exists work cascade')
      await migrateUp(session, namespace, { migrations: released.slice(0, version) })
      const before = await readHistory(session, namespace)
      await session.execute(
        `insert into work.a_jobs (id, kind, queue, payload, priority, created_at) values ('kept', 'k', 'q', '1', 5, now()); ${loss}`,
      )

      expect(await checkDatabase(session, namespace)).toEqual([
        {
          code: 'forgotten',
          what: expect.stringMatching(/has the tables of version \d+ but no migration history/),
          command: 'npx --no-install millrace migrate up --schema work --prefix a_',
        },
      ])
      await migrateUp(session, namespace)

      expect(await checkDatabase(session, namespace)).toEqual([])
      const history = await readHistory(session, namespace)
      expect(history.slice(0, version).map(({ checksum }) => checksum)).toEqual(
        before.map(({ checksum }) => checksum),
      )
      const kept = { name: 'kept', text: 'select id from work.a_jobs', values: [] }
      expect(await session.query(kept)).toEqual([{ id: 'kept' }])
    }
  },
)

test('tables that match no version are not changed, and the error lists the differences', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await migrateUp(session, namespace)
  await session.execute(`drop index work.a_schedules_due; ${EMPTIED}`)

  const problems = await checkDatabase(session, namespace)
  expect(problems).toEqual([
    {
      code: 'drifted',
      what: expect.stringContaining('index "a_schedules_due" of schema "work" is missing'),
      command: expect.stringMatching(/^create index "a_schedules_due" on /),
    },
  ])
  await expect(migrateUp(session, namespace)).rejects.toMatchObject({ problems })
  expect(await readHistory(session, namespace)).toEqual([])

  await session.execute(problems[0]?.command ?? '')
  const { applied, restored = 0 } = await migrateUp(session, namespace)
  // The newest migrations run again if they only replace functions, or drop what exists.
  for (const { sql } of released.slice(restored))
    expect(sql).not.toMatch(/^(?:(?:alter|drop) (?!.* if exists )|create (?!or replace function))/m)
  expect(restored + applied.length).toBe(released.length)
  expect(await checkDatabase(session, namespace)).toEqual([])
})
