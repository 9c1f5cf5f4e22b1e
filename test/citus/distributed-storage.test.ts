// The tests follow one namespace from ordinary to distributed and moved, so they run in order.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { onShards } from '../../src/database/citus/distributed/layout.ts'
import type { Session } from '../../src/database/database.ts'
import { LAST_RELEASE } from '../../src/database/last-release.ts'
import { migrateUp } from '../../src/database/migrate/migrate.ts'
import { historyProblems, readHistory } from '../../src/database/migrate/migration-history.ts'
import { releasedMigrations } from '../../src/database/migration-files.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import type { Namespace } from '../../src/database/namespace.ts'
import { definedStatements, render } from '../../src/database/statement.ts'
import { expectedCatalogue } from '../../src/database/verify/catalogue.ts'
import { isDescribable } from '../../src/database/verify/describe.ts'
import { defineJob, defineOutbox, defineStream, migrations, open, typed } from '../../src/index.ts'
import type { HookInput, Mill, UpOptions } from '../../src/index.ts'
import { sessionOn } from '../support/migrated.ts'
import { runSql } from '../support/sql.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { asOnEarlierCitus, connectTo, distributedNamespace, holderOf, move } from './distributed.ts'

// Both have the max length.
const names = { schema: 'jobs_1'.padEnd(63, 'x'), prefix: 'a1'.padEnd(24, '_') }
const namespace = createNamespace(names.schema, names.prefix)
const hook = defineJob('hook', { input: typed<HookInput>() })
const ship = defineJob('ship', { whenCancelled: hook })
const mail = defineOutbox('mail', {
  message: typed<number>(),
  key: () => 'key',
  onDead: 'continue',
})
const clicks = defineStream('clicks', { data: typed<number>() })
let cluster: Cluster
let stale: Mill
let shards: Namespace
let shipId: string

const urlOf = (role: string, url = cluster.coordinator.url()) =>
  Object.assign(new URL(url), { username: role }).href
const sql = (text: string, role = 'keeper') => runSql(urlOf(role), namespace.apply(text))

async function up(options: UpOptions, target: object = names, url = urlOf('keeper')) {
  await using tables = migrations(url, target)
  return await tables.up(options)
}

const distribute = () => asOnEarlierCitus(cluster, 'keeper', () => up({ distribute: true }))

/** Runs the statements in one transaction, and returns the values of the last one. */
async function onHolder(text: string, role = 'app'): Promise<unknown[]> {
  await using client = await connectTo(urlOf(role, (await holderOf(cluster, names.schema)).url()))
  const results = [
    await client.query({
      text: shards.apply(`select millrace.enter(); ${text}`),
      rowMode: 'array',
    }),
  ].flat()
  return results.at(-1)?.rows.flat() ?? []
}

/** Without `rollups`, which an open client writes on a timer. */
function readAllRows() {
  const tables = expectedCatalogue().filter(
    ({ what, name }) => what === 'table' && !/migrations|hints|relay|rollups/.test(name),
  )
  return sql(
    `${[...tables, { name: 'pending_commits' }].map(({ name }) => `select t::text from millrace.${name} t`).join(' union all ')} order by 1`,
  )
}

async function problemsAt(version: number): Promise<readonly string[]> {
  await using session = await sessionOn(urlOf('app'))
  const known = (await releasedMigrations()).slice(0, version)
  return historyProblems(known, await readHistory(session, namespace), namespace).map(
    ({ code }) => code,
  )
}

beforeAll(async () => {
  cluster = await startCluster()
  for (const role of ['keeper', 'app', 'late', 'guest'])
    await cluster.coordinator.sql(`create role ${role} login`)
  await cluster.coordinator.sql('grant create on database postgres to keeper')
  await using tables = migrations(urlOf('keeper'), names)
  await tables.up()
  await tables.grants('app')
  await sql('alter sequence millrace.outbox_line_position_seq restart 90000000000')
  stale = await open(urlOf('app'), { ...names, logger: false })
  shipId = (await stale.enqueue(ship)).id
  await sql(`select millrace.cancel_job('${(await stale.enqueue(ship)).id}')`)
  // Its trigger would enqueue a second hook.
  await sql('update millrace.finished set hook_id = null')
  await stale.send(mail, 1)
  await stale.publish(clicks, 1)
})
afterAll(async () => {
  await stale.close()
  await cluster.close()
})

test('an unsuitable server, name or count is refused before the schema is created', async () => {
  const { coordinator, nodes } = cluster
  const [options, target] = [{ distribute: true }, { schema: 'refused' }]
  await expect(up(options, target, coordinator.url('template1'))).rejects.toThrow('extension citus')
  await expect(up(options, target, nodes[0].url())).rejects.toThrow('not the coordinator')
  await expect(up(options, { ...target, prefix: 'p'.repeat(25) })).rejects.toThrow('24 bytes')
  for (const odd of [
    { schema: 'Acme' },
    { schema: 'user' },
    { schema: `a"'; --` },
    { ...target, prefix: 'a-' },
  ])
    await expect(up(options, odd)).rejects.toThrow('need quotes')
  for (const partitions of [0, 257, 1.5])
    await expect(up({ ...options, partitions }, target)).rejects.toThrow('1 to 256')
  await nodes[2].crash()
  await expect(up(options, target)).rejects.toThrow(`cannot connect to 127.0.0.1:${nodes[2].port}`)
  await nodes[2].start()
  for (const url of [coordinator.url(), coordinator.url('template1'), nodes[0].url()])
    expect(await runSql(url, `select from pg_namespace where nspname = 'refused'`)).toEqual([])
})

test('tables of the application are refused, even one named anchor', async () => {
  await sql('create schema shared')
  await sql('create table shared.anchor (id int)')
  await expect(up({ distribute: true }, { schema: 'shared' })).rejects.toThrow(
    /other tables: .?anchor/,
  )
  expect(await sql(`select from pg_tables where schemaname = 'shared'`)).toHaveLength(1)
  await sql('create table shared.orders (job_id text collate "C" references millrace.jobs)')
  await expect(up({ distribute: true })).rejects.toThrow('foreign keys or triggers')
  await sql('drop table shared.orders')
  await sql('create view shared.report as select kind from millrace.all_jobs', 'postgres')
  await expect(up({ distribute: true })).rejects.toThrow('shared.report')
  await sql('alter view shared.report owner to keeper', 'postgres')
})

test('a namespace is refused for another role than its owner, and while it is in use', async () => {
  await expect(up({ distribute: true }, names, urlOf('app'))).rejects.toThrow('does not own')
  await stale.withLock('report', { ttl: '1m' }, () =>
    expect(distribute()).rejects.toThrow('lock report'),
  )
  await using mill = await open(urlOf('app'), { ...names, logger: false })
  await mill
    .worker()
    .handle(hook, () => {})
    .start()
  await expect.poll(() => sql('select from millrace.workers')).toHaveLength(1)
  await expect(distribute()).rejects.toThrow('Stop all clients')
  expect(await problemsAt(LAST_RELEASE.newestMigration)).toEqual([])
})

test('after an interruption between the transactions, nothing can use the namespace', async () => {
  await using session = await sessionOn(urlOf('keeper'), 240_000)
  const transaction = session.transaction.bind(session)
  const interrupted: Session['transaction'] = async (work) => {
    if ((await sql('select from pg_dist_schema')).length > 0) throw new Error('killed')
    return transaction(work)
  }
  session.transaction = interrupted
  await sql(`begin; select millrace.enqueue('old') from generate_series(1, 100); commit`, 'app')
  expect(await sql('select from millrace.pending_commits')).not.toEqual([])
  const before = await readAllRows()
  await asOnEarlierCitus(cluster, 'keeper', () =>
    expect(migrateUp(session, namespace, { distribute: { partitions: 4 } })).rejects.toThrow(
      'killed',
    ),
  )
  expect(await readAllRows()).toEqual(before)
  expect(await sql(`select pg_relation_size('millrace.jobs') as bytes`)).toEqual([{ bytes: '0' }])
  await expect(open(urlOf('app'), names)).rejects.toThrow('migrate up')
  await expect(sql(`select millrace.enqueue('early')`)).rejects.toThrow('has not finished')
  expect([await problemsAt(45), await problemsAt(70)]).toEqual([['ahead'], ['ahead']])
})

test('a plain migrate up finishes it, and the data and the count are kept', async () => {
  expect(await up({})).toEqual({ applied: [], distributed: true })
  await sql(`select millrace.enqueue('old')`, 'app')
  const { layout } = await distributedNamespace(cluster, names.schema, {
    ...names,
    url: urlOf('keeper'),
  })
  shards = onShards(namespace, layout)
  expect(layout).toMatchObject({ partitions: 4, isComplete: true })
  expect(await sql(`select from millrace.all_jobs where kind = 'old'`, 'app')).toHaveLength(101)
  expect(await sql(`select from shared.report where kind = 'old'`)).toHaveLength(101)
  await expect(up({ distribute: true, partitions: 5 })).rejects.toThrow('one of 4 partitions')
  await expect(up({}, names, cluster.nodes[0].url())).rejects.toThrow('not the coordinator')
  expect(await up({}, names, urlOf('app'))).toEqual({ applied: [] })
})

test('a client that was opened earlier cannot write', async () => {
  await expect(stale.enqueue(ship)).rejects.toThrow('Restart the client')
  await expect(stale.publish(clicks, 2)).rejects.toThrow(/Restart the client|distributed|citus/i)
})

test('numbers keep growing, also after a move back and without stored rows', async () => {
  const first = await holderOf(cluster, names.schema)
  const numbers = await onHolder('delete from millrace.outbox_line returning position')
  const draw = async () => numbers.push(...(await onHolder('select millrace.next_id()')))
  await draw()
  await move(cluster, names.schema, { mode: 'auto' })
  await draw()
  await onHolder(lockKey('moved'))
  await move(cluster, names.schema, { to: first })
  await draw()
  expect(numbers[0]).toBe('90000000000')
  expect(numbers).toEqual([...new Set(numbers)].toSorted((a, b) => Number(a) - Number(b)))
})

const lockKey = (name: string) =>
  `set local millrace_keys.locked = 1000; select millrace.lock_keys('[{"name":"${name}","is_shared":false}]')`

test('a key is locked even if a transaction with the same id locked it on another node', async () => {
  const isLocked = await onHolder(`
    update millrace.throttles set job_id = regexp_replace(job_id, '^\\d+', pg_current_xact_id()::text), until = '2000-01-01';
    ${lockKey('moved')}; select until > now() from millrace.throttles`)
  expect(isLocked).toEqual([true])
})

test('every statement plans on the shards', async () => {
  await using client = await connectTo(
    urlOf('keeper', (await holderOf(cluster, names.schema)).url()),
  )
  await client.query(
    'set citus.enable_manual_changes_to_shards = on; set plan_cache_mode = force_generic_plan',
  )
  const failed: string[] = []
  for (const each of definedStatements().filter(isDescribable)) {
    const args = each.parameters.length === 0 ? '' : `(${each.parameters.map(() => 'null').join()})`
    const plan = await client
      .query(
        `prepare "${each.name}" as ${render(each, shards)}; explain execute "${each.name}"${args}`,
      )
      .then(JSON.stringify, () => undefined)
    if (plan === undefined || plan.includes('Custom Scan (Citus')) failed.push(each.name)
  }
  expect(failed).toEqual(['lagging_sequences'])
})

test('every trigger function runs after the moves', async () => {
  const uncalled = await onHolder(
    `set local track_functions = 'pl';
    select millrace.cancel_job('${shipId}');
    select millrace.add_job('keyed', queue => 'q', dedup_key => 'k', dedup_scope => 'live');
    set local {{channel}}.has_cancels = 'on';
    insert into millrace.throttles values ('keyed', 'k', now(), '${shipId}');
    insert into millrace.deferred_cancels (transaction_id, key_lock, job_id) values (pg_current_xact_id(), 1, '${shipId}');
    insert into millrace.queue_limits (queue, declared, held_until, changed_at, used_at) values ('q', '{"counts":"jobs"}', now(), now(), now());
    insert into millrace.children values ('child', '${shipId}', 'step', 0, 1);
    update millrace.jobs set payload = '2' where kind = 'keyed';
    update millrace.ready set slot = 'own', queue = 'other' where kind = 'keyed';
    update millrace.ready set reason = null where reason = 'line';
    set local {{channel}}.transaction_name = 'test'; set local {{channel}}.hints = '';
    insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts) select id, kind, 'key', now(), false from millrace.jobs where kind = 'mail';
    set constraints all immediate;
    select distinct substr(proname, 25) from pg_trigger join pg_proc p on p.oid = tgfoid
    where not tgisinternal and proname like 'a1%' and pg_stat_get_xact_function_calls(p.oid) is null`,
    'postgres',
  )
  expect(uncalled).toEqual(['require_route'])
  await expect(stale.enqueue(ship)).rejects.toThrow('Restart the client')
  expect(
    await onHolder(`select (select count(*) from millrace.jobs where kind = 'hook'), (select count(*) from millrace.outbox_line),
      (select count(*) from millrace.deferred_cancels), (select count(slot) from millrace.ready)`),
  ).toEqual(['2', '1', '0', '0'])
})

test('a message is rejected if the session would skip its trigger', async () => {
  const send = `set local session_replication_role = replica;
    insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts) values ('id', 'mail', 'key', now(), false)`
  await expect(onHolder(send, 'postgres')).rejects.toThrow('needs the trigger')
})

test('only roles with grants can use the added functions', async () => {
  await sql('grant usage on schema {{schema}} to guest')
  await expect(onHolder('', 'guest')).rejects.toThrow('permission denied for function')
  await expect(sql(`select millrace.enqueue('new')`, 'guest')).rejects.toThrow('permission denied')
  await using tables = migrations(urlOf('keeper'), names)
  await tables.grants('late')
  await sql(`select millrace.enqueue('new')`, 'late')
  expect(await onHolder(`select count(*) from millrace.ready where kind = 'new'`, 'late')).toEqual([
    '1',
  ])
})
