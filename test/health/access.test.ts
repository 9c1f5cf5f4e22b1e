import { expect, test } from 'vitest'
import { migrateUp } from '../../src/database/migrate/migrate.ts'
import { releasedMigrations } from '../../src/database/migration-files.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { diagnose, migrations, open } from '../../src/index.ts'
import { freshDatabase } from '../support/database.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { sessionOn } from '../support/migrated.ts'
import { runSql } from '../support/sql.ts'

const findings = async (url: string) =>
  (await diagnose(url)).findings.filter(({ code }) => code === 'schema-differs')
const read = (role: URL) => runSql(role.href, 'select kind from millrace.all_jobs')

async function createRole(url: string, username: string): Promise<URL> {
  await runSql(url, `create role ${username} login`)
  return Object.assign(new URL(url), { username })
}

test(
  "after an administrator's upgrade, doctor and grants name the owners and the repair",
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase()
    const owner = await createRole(database.url, `owner_${database.name}`)
    const early = await createRole(database.url, `early_${database.name}`)
    const app = await createRole(database.url, `app_${database.name}`)
    await runSql(database.url, `create schema millrace authorization ${owner.username}`)
    await using session = await sessionOn(owner.href)
    const earlier = (await releasedMigrations()).slice(0, 45)
    await migrateUp(session, createNamespace(), { migrations: earlier })
    await using asAdmin = migrations(database.url)
    await using asOwner = migrations(owner.href)
    await asAdmin.up()

    // These leave the role with all privileges, so they succeed.
    await asAdmin.grants(early.username)
    await asOwner.grants(early.username)
    const [finding] = await findings(app.href)
    expect(finding).toMatchObject({ level: 'warning', message: expect.stringContaining('owners') })
    await expect(asOwner.grants(app.username)).rejects.toMatchObject({
      problems: [{ command: finding?.cure }],
    })

    await runSql(database.url, finding?.cure ?? '')
    await asOwner.grants(app.username)
    await (await open(app.href)).close()
    expect(await findings(app.href)).toEqual([])
  },
)

test('doctor reports views that show rows which row-level security hides', async () => {
  await using database = await freshDatabase(DEFAULT_TEMPLATE)
  const anon = await createRole(database.url, `anon_${database.name}`)
  const app = await createRole(database.url, `app_${database.name}`)
  await runSql(
    database.url,
    `grant usage on schema millrace to public;
    grant select on all tables in schema millrace to ${anon.username}, ${app.username};
    alter table millrace.journal enable row level security;
    alter table millrace.ready enable row level security;
    create policy app on millrace.journal to ${app.username} using (true);
    create policy app on millrace.ready to ${app.username} using (true);
    select millrace.enqueue('secret')`,
  )
  expect(await read(anon)).toHaveLength(1)

  const found = await findings(database.url)
  // This view reads the journal through another view.
  expect(found.map(({ subject }) => subject)).toContain('millrace.errors')
  expect(found.find(({ subject }) => subject === 'millrace.all_jobs')).toMatchObject({
    level: 'warning',
    message: expect.stringContaining(`to ${anon.username}.`),
  })

  for (const { cure } of found) await runSql(database.url, cure)
  expect(await findings(database.url)).toEqual([])
  expect([await read(anon), await read(app)]).toEqual([[], [{ kind: 'secret' }]])
})

test("doctor reports an API's role that default privileges let read the tables, and no role of a login", async () => {
  await using database = await freshDatabase()
  const [anon, readers] = [`anon_${database.name}`, `readers_${database.name}`]
  const api = await createRole(database.url, `api_${database.name}`)
  const app = await createRole(database.url, `app_${database.name}`)
  const analyst = await createRole(database.url, `analyst_${database.name}`)
  await runSql(
    database.url,
    `create role ${anon}; create role ${readers};
    alter role ${api.username} noinherit;
    grant ${anon} to ${api.username}; grant ${readers} to ${analyst.username};
    alter default privileges in schema public grant all on tables to ${anon}, ${readers}, ${app.username};
    create table products (name text)`,
  )
  const options = { schema: 'public', prefix: 'mr_' }
  await using tables = migrations(database.url, options)
  await tables.up()
  const exposed = async () =>
    (await diagnose(database.url, options)).findings.filter(({ code }) => code === 'schema-differs')
  const readAsAnon = (table: string) => runSql(api.href, `set role ${anon}; select from ${table}`)
  await readAsAnon('mr_jobs')

  const found = await exposed()
  expect(found).toMatchObject([{ level: 'warning', subject: `role ${anon}` }])

  await runSql(database.url, found[0]?.cure ?? '')
  expect(await exposed()).toEqual([])
  await expect(readAsAnon('mr_jobs')).rejects.toThrow('permission denied')
  await expect(readAsAnon('mr_all_jobs')).rejects.toThrow('permission denied')
  await readAsAnon('products')
})
