import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { sourcesIn } from '../docs/crashes/sources.ts'
import { installed } from '../support/application.ts'
import { freshDatabase } from '../support/database.ts'
import { createRole } from '../support/roles.ts'
import { runSql } from '../support/sql.ts'
import { installProject, type Project } from './project.ts'
import { snippet } from './snippet.ts'

// The checks are in the folder `prisma`, and import the files that this page shows.
const PAGE = 'multi-tenant-applications.md'

// Prisma Migrate would have to download its native engine.
const TABLES = `
create table "Tenant" (id text primary key, "webhookUrl" text not null);
create table "Invoice" (
  id text primary key,
  "tenantId" text not null references "Tenant" on delete cascade,
  cents integer not null
);`

let project: Project
beforeAll(async () => {
  project = await installProject('prisma')
  project.write('schema.prisma', snippet(PAGE, 'model Tenant'))
  for (const { code } of sourcesIn(`docs/guide/${PAGE}`)) {
    project.write(code.slice('// '.length, code.indexOf('\n')), code)
  }
  await project.run(
    `ln -s ../millrace/dist/cli/main.js node_modules/.bin/millrace
     prisma generate --schema schema.prisma
     ${installed('.bin/tsc')} -p .`,
    { CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: process.execPath },
  )
}, 600_000)
afterAll(() => project[Symbol.dispose]())

/** Sets up a database as the page does, and runs Node as the application's role. Rejects if a check fails. */
async function runChecks(args: string, extraSql: string = ''): Promise<string> {
  await using database = await freshDatabase()
  await using role = await createRole(database, 'app')
  const rename = (text: string) =>
    text.replaceAll(/(?<=to |role )app\b/g, role.name).replace('$DATABASE', database.name)
  await runSql(database.url, TABLES)
  await runSql(database.url, rename(snippet(PAGE, 'create policy') + extraSql))
  await project.run(rename(snippet(PAGE, 'migrate grants')), { OWNER_URL: database.url })
  return await project.run(`node --test-reporter=tap ${args}`, { DATABASE_URL: role.url })
}

test('the application keeps its tenants apart', async () => {
  expect(await runChecks('checks.js')).toContain('# fail 0')
})

test('its handlers pass the crash tests without a warning, and the usual extension fails them', async () => {
  const grant = 'grant create on database $DATABASE to app'
  const output = await runChecks('--import ./relay.js crash-checks.js', grant)
  expect(output).toContain('# pass 2')
  expect(output).not.toContain('code=')
})

test('its worker runs and stops', async () => {
  expect(await runChecks('worker-checks.js')).toContain('# pass 1')
})

test('under a stricter default, the transaction must begin at READ COMMITTED', async () => {
  const strict = "alter role app set default_transaction_isolation = 'repeatable read'"
  await expect(runChecks('worker-checks.js', strict)).rejects.toThrow('need READ COMMITTED')

  const db = await project.run('cat db.js')
  onTestFinished(() => project.write('db.js', db))
  project.write('db.js', db.replace('transactionOptions: {', "$& isolationLevel: 'ReadCommitted',"))
  expect(await runChecks('worker-checks.js', strict)).toContain('# pass 1')
})
