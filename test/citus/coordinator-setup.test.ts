import { afterAll, beforeAll, expect, test } from 'vitest'
import { grantStatements } from '../../src/database/migrate/grants.ts'
import { migrateUp } from '../../src/database/migrate/migrate.ts'
import { releasedMigrations } from '../../src/database/migration-files.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { defineJob, diagnose, migrations, open } from '../../src/index.ts'
import { sessionOn } from '../support/migrated.ts'
import { runSql } from '../support/sql.ts'
import { type Cluster, startCluster } from './cluster.ts'

const LOCAL = 'set local citus.enable_ddl_propagation to off;'
let cluster: Cluster

beforeAll(async () => {
  cluster = await startCluster()
  for (const role of ['app', 'reader', 'guest'])
    await cluster.coordinator.sql(`create role ${role} login`)
})
afterAll(() => cluster.close())

const urlOf = (role: string) => cluster.coordinator.url().replace('postgres@', `${role}@`)

async function up(
  schema: string,
  { url = urlOf('postgres'), prefix = '', distribute = false } = {},
) {
  await using tables = migrations(url, { schema, prefix })
  return await tables.up({ distribute })
}

async function warnings(schema: string): Promise<string> {
  const { findings } = await diagnose(urlOf('postgres'), { schema })
  return findings.flatMap(({ subject, message }) => (subject === schema ? message : [])).join('\n')
}

const grantManually = (schema: string) =>
  cluster.coordinator.sql(grantStatements(createNamespace(schema), 'app').join(';'))

test('an upgrade replaces the policies of release 0.3.0 with the grants that each role needs', async () => {
  const { sql } = cluster.coordinator
  await up('old')
  await grantManually('old')
  await sql(`alter table old.pending_commits enable row level security;
    grant select, update, delete on old.pending_commits to public;
    create policy readers on old.pending_commits for select using (has_table_privilege('old.ready', 'select'));
    create policy writers on old.pending_commits using (has_table_privilege('old.ready', 'delete'));
    comment on table old.pending_commits is 'Version 2.';
    grant usage on schema old to reader, guest;
    grant select on old.ready to reader;
    insert into old.pending_commits values ('job', 'citus_0_1_1_')`)
  await up('old', { url: urlOf('app') })
  expect(await warnings('old')).toMatch(/^two-phase commit still has .* an earlier release\.$/)

  await Promise.all([up('old'), up('old')])

  expect(await warnings('old')).toBe('')
  const confirm = `select from old.confirm_commits('{job}', '{}', 500)`
  const read = 'select from old.pending_commits'
  await expect(runSql(urlOf('guest'), read)).rejects.toThrow('permission denied')
  await expect(runSql(urlOf('reader'), 'delete from old.pending_commits')).rejects.toThrow(
    'permission denied',
  )
  await runSql(urlOf('reader'), confirm)
  expect(await runSql(urlOf('reader'), read)).toHaveLength(1)
  await runSql(urlOf('app'), confirm)
  expect(await sql(read)).toEqual([])
})

test('doctor reports incomplete manual grants, and migrate up completes them', async () => {
  await up('manual')
  await grantManually('manual')
  expect(await warnings('manual')).toContain('roles lack: app')
  await up('manual')
  expect(await warnings('manual')).toBe('')
})

test('a new installation is refused if a node has one in that schema, with any prefix', async () => {
  const node = cluster.nodes[1]
  await up('taken', { url: node.url(), prefix: 'other_' })
  for (const distribute of [false, true])
    await expect(up('taken', { distribute })).rejects.toThrow(
      `installation on 127.0.0.1:${node.port}`,
    )
  expect(await cluster.coordinator.sql(`select from pg_namespace where nspname = 'taken'`)).toEqual(
    [],
  )
})

test('an installation of release 0.2.0 upgrades without taking over that of a node', async () => {
  await using session = await sessionOn(urlOf('postgres'))
  await migrateUp(session, createNamespace('early'), {
    migrations: (await releasedMigrations()).slice(0, 45),
  })
  await up('early', { url: cluster.nodes[0].url() })

  expect((await up('early')).applied).not.toEqual([])
  expect(await warnings('early')).toContain('does not set up two-phase commit')
  await cluster.coordinator.sql('drop schema early cascade')
  expect(await cluster.nodes[0].sql('select from early.migrations')).not.toEqual([])
})

test('a schema that Citus already shares is a warning until the node has its own', async () => {
  const [node] = cluster.nodes
  await up('shared')
  {
    await using mill = await open(node.url(), { schema: 'shared', migrate: 'auto', logger: false })
    await mill.enqueue(defineJob('ship'))
  }
  await cluster.coordinator.sql('alter table shared.jobs disable trigger jobs_two_phase')
  await up('shared')
  expect(await warnings('shared')).toMatch(/^.*also deletes those jobs\.$/)

  await node.sql(
    `${LOCAL} alter schema shared rename to own; create schema shared; alter table own.anchor set schema shared`,
  )
  await up('own', { url: node.url() })
  expect(await warnings('shared')).toBe('')
  await cluster.coordinator.sql('drop schema shared cascade')
  expect(await node.sql('select from own.jobs')).toHaveLength(1)
})
