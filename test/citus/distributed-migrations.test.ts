import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { DISTRIBUTION_MIGRATION } from '../../src/database/citus/distributed/mark.ts'
import { onShards } from '../../src/database/citus/distributed/layout.ts'
import { migrateUp } from '../../src/database/migrate/migrate.ts'
import type { MigrateOptions } from '../../src/database/migrate/migrate.ts'
import { parseMigration, releasedMigrations } from '../../src/database/migration-files.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { migrations, open, verify } from '../../src/index.ts'
import { sessionOn } from '../support/migrated.ts'
import { runSql } from '../support/sql.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { asOnEarlierCitus, connectTo, distributedNamespace, holderOf, move } from './distributed.ts'

const released = await releasedMigrations()
const namespace = createNamespace()
let cluster: Cluster
let url: string

const sql = (text: string) => runSql(url, text)

async function up(options?: MigrateOptions) {
  await using session = await sessionOn(url, 240_000)
  return await migrateUp(session, namespace, options)
}

const withLater = (text: string) => [
  ...released,
  parseMigration('9000-later.sql', `-- compatible-from: 1\n${text}`),
]

const LATER = `
alter table millrace.jobs add column extra text;
create index {{jobs_extra}} on millrace.jobs (extra);
-- Citus's planner would refuse this; the function is volatile.
update millrace.jobs set extra = millrace.new_job_id(created_at);
create function millrace.audit_job() returns trigger language plpgsql as $body$
begin
  insert into millrace.audit values (new.kind) on conflict on constraint {{audit_pkey}} do nothing;
  return null;
end $body$;
create table millrace.audit (kind text constraint {{audit_pkey}} primary key);
comment on table millrace.audit is 'A job''s kind; once.';
insert into millrace.audit select kind from millrace.jobs where extra is not null;
create trigger {{jobs_audit}} after insert on millrace.jobs for each row execute function millrace.audit_job();
create view millrace.audited as select kind from millrace.audit;
create or replace function millrace.repair_outbox(outbox text) returns integer
language sql as $body$ select count(*)::integer from millrace.audit $body$;`

beforeAll(async () => {
  cluster = await startCluster()
  await cluster.coordinator.sql('create role keeper login')
  await cluster.coordinator.sql('grant create on database postgres to keeper')
  url = Object.assign(new URL(cluster.coordinator.url()), { username: 'keeper' }).href
})
afterAll(() => cluster.close())

test('two processes distribute at once, and every later migration of this release applies', async () => {
  const options = { distribute: {}, migrations: released.slice(0, DISTRIBUTION_MIGRATION) }
  await asOnEarlierCitus(cluster, 'keeper', () => Promise.all([up(options), up(options)]))
  await sql(`select millrace.enqueue('before')`)
  expect((await up()).applied).toEqual(
    released.slice(DISTRIBUTION_MIGRATION).map(({ name }) => name),
  )
  expect((await verify(url)).disagreements).toEqual([])
})

test('a label can be replaced, but a copy and exported files are refused', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'millrace-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  await using tables = migrations(url)
  await tables.label('production')
  expect((await tables.label('staging')).former).toEqual(['production'])
  const newest = (await tables.export(directory)).at(-1) ?? ''
  await expect(sql(await readFile(newest, 'utf8'))).rejects.toThrow('exported files cannot')
  const from = join(directory, 'data')
  await (await open(from, { logger: false })).close()
  await expect(tables.copy({ from })).rejects.toThrow('is distributed')
})

test('a lost history row gets its mark back', async () => {
  await sql('delete from millrace.migrations where id = 71')
  await up({ late: true })
  expect(
    await sql('select from millrace.migrations where id = 71 and compatible_from = 71'),
  ).toHaveLength(1)
})

test('a failed migration is rolled back on all nodes', async () => {
  const failing = withLater('create table millrace.audit (id int primary key); select 1 / 0;')
  await expect(up({ migrations: failing })).rejects.toThrow('division by zero')
  for (const node of cluster.nodes)
    expect(await node.sql(`select from pg_type where typname like 'audit%'`)).toEqual([])
})

test('a migration gives way to a transaction on the holder, and its result survives a move', async () => {
  const shards = onShards(namespace, (await distributedNamespace(cluster, 'millrace')).layout)
  await using blocker = await connectTo((await holderOf(cluster, 'millrace')).url())
  await blocker.query(shards.apply('begin; select millrace.enter(); select from millrace.jobs'))
  const messages: string[] = []
  const { applied } = await up({
    migrations: withLater(LATER),
    onWait({ message }) {
      if (messages.push(message) === 1) void blocker.query('commit')
    },
  })
  expect(applied).toEqual(['9000-later.sql'])
  expect(messages.join()).toMatch(/waiting for a lock.*without blocking writes/)
  await move(cluster, 'millrace')
  await sql(`select millrace.enqueue('after')`)
  expect(await sql('select kind from millrace.audited order by 1')).toEqual([
    { kind: 'after' },
    { kind: 'before' },
  ])
  expect(await sql(`select millrace.repair_outbox('') as count`)).toEqual([{ count: 2 }])
})
