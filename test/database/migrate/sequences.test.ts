// @module-tag slow
import { expect, test } from 'vitest'
import { grantRole } from '../../../src/database/migrate/grants.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { checkDatabase } from '../../../src/database/verify/check.ts'
import { diagnose, open } from '../../../src/index.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { createRole } from '../../support/roles.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'

const namespace = createNamespace()
const JOURNAL = `insert into millrace.journal (job_id, at, run, failures, outcome) values ('a', now(), 1, 0, 'retried')`
const JOURNAL_BEHIND = `alter sequence millrace.journal_id_seq restart 100; ${JOURNAL}; alter sequence millrace.journal_id_seq restart`
const NEXT_ID = "select nextval('millrace.journal_id_seq')::int as id"

async function setup() {
  const database = await freshDatabase()
  const session = await sessionOn(database.url)
  await migrateUp(session, namespace)
  return {
    database,
    session,
    sql: (text: string) => runSql(database.url, text),
    async [Symbol.asyncDispose]() {
      await session.close()
      await database.drop()
    },
  }
}

test('every sequence of the migrations is checked and advanced', async () => {
  await using t = await setup()
  await t.sql(`${JOURNAL};
    insert into millrace.rollups (at, queue, kind, enqueued, completed, failed) values (now(), 'q', 'k', 0, 0, 0);
    insert into millrace.totals values (default, 'q', 'k', 0, 0, 0, 0, 0, 0, 0, '{}', '{}');
    insert into millrace.decisions (at, what, name) values (now(), 'queue', 'q');
    insert into millrace.signals values (default, 'a', 's', now(), false, false);
    insert into millrace.outbox_inbox values (default, 'a', 'k', 'key', now(), false);
    insert into millrace.event_inbox values ('s', default, now(), 'a', null, '1')`)
  expect(await checkDatabase(t.session, namespace)).toEqual([])
  const reset = await t.sql(
    `select relname, setval(oid, 1, false) from pg_class where relkind = 'S' order by 1`,
  )
  const sequences = reset.map(({ relname }) => relname)

  expect(await checkDatabase(t.session, namespace)).toMatchObject([{ code: 'behind', sequences }])
  expect(await migrateUp(t.session, namespace)).toEqual({ applied: [], advanced: sequences })
  expect(await checkDatabase(t.session, namespace)).toEqual([])
})

test('events that have left the inbox count for its sequence', async () => {
  await using t = await setup()
  await t.sql(`insert into millrace.streams values ('s', now());
    insert into millrace.events values ('s', 1, 9007199254740993, now(), 'a', null, '1')`)

  await migrateUp(t.session, namespace)

  expect(await t.sql("select nextval('millrace.event_inbox_place_seq')::text")).toEqual([
    { nextval: '9007199254740994' },
  ])
})

test("open() rejects, doctor reports, and only the owner's migrate: 'auto' repairs", async () => {
  await using t = await setup()
  await using app = await createRole(t.database, 'app')
  await grantRole(t.session, namespace, app.name)
  await t.sql(JOURNAL_BEHIND)
  const message = /journal_id_seq\. The owner .* Run: npx --no-install millrace migrate up$/

  await expect(open(app.url)).rejects.toThrow(message)
  await expect(open(app.url, { migrate: 'auto' })).rejects.toThrow(message)
  expect((await diagnose(app.url)).findings).toContainEqual(
    expect.objectContaining({
      code: 'not-migrated',
      level: 'error',
      message: expect.stringContaining('journal_id_seq'),
    }),
  )

  await (await open(t.database.url, { migrate: 'auto' })).close()
  expect(await t.sql(NEXT_ID)).toEqual([{ id: 101 }])
})

test('a role that may not read the sequences skips the check, and doctor says so', async () => {
  await using t = await setup()
  await using app = await createRole(t.database, 'app')
  await app.grantAsReleased(namespace)
  await t.sql(JOURNAL_BEHIND)

  await (await open(app.url)).close()
  expect((await diagnose(app.url)).skipped).toContainEqual(expect.stringMatching(/^the sequences/))
})

test('a sequence that was restarted ahead of its table is left alone', async () => {
  await using t = await setup()
  await t.sql(`${JOURNAL}; alter sequence millrace.journal_id_seq restart 5000`)

  expect(await migrateUp(t.session, namespace)).toEqual({ applied: [] })
  expect(await t.sql(NEXT_ID)).toEqual([{ id: 5000 }])
})

test('a sequence that a writer advances during the repair does not move backward', async () => {
  await using t = await setup()
  await using writer = await sessionOn(t.database.url)
  await t.sql(JOURNAL_BEHIND)

  const { repair } = await writer.transaction(async (transaction) => {
    await transaction.execute(NEXT_ID)
    const repair = migrateUp(t.session, namespace)
    const waiting =
      "select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
    await until(async () => (await t.sql(waiting)).length > 0)
    await transaction.execute(`${NEXT_ID} from generate_series(2, 500)`)
    return { repair }
  })
  await repair

  expect(await t.sql(NEXT_ID)).toEqual([{ id: 501 }])
})

test('concurrent inserts cause no false alarm', async () => {
  await using t = await setup()
  await using writer = await sessionOn(t.database.url)
  let isWriting = true
  async function write(): Promise<void> {
    while (isWriting) await writer.execute(JOURNAL)
  }
  const writing = write()
  const problems = []
  for (let check = 0; check < 30; check += 1)
    problems.push(...(await checkDatabase(t.session, namespace)))
  isWriting = false
  await writing

  expect(problems).toEqual([])
})
