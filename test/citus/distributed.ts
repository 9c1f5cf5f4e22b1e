import { Client } from 'pg'
import { setTimeout as sleep } from 'node:timers/promises'
import { readLayout } from '../../src/database/citus/distributed/layout.ts'
import type { Layout } from '../../src/database/citus/distributed/layout.ts'
import { migrateUp } from '../../src/database/migrate/migrate.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import type { Namespace } from '../../src/database/namespace.ts'
import { sessionOn } from '../support/migrated.ts'
import type { CitusServer, Cluster } from './cluster.ts'

export interface DistributedNamespace {
  readonly schema: string
  readonly namespace: Namespace
  readonly layout: Layout
}

/** Migrates and distributes a schema. That takes seconds, so tests should share one. */
export async function distributedNamespace(
  { coordinator }: Cluster,
  schema: string,
  options: { readonly prefix?: string; readonly partitions?: number; readonly url?: string } = {},
): Promise<DistributedNamespace> {
  const namespace = createNamespace(schema, options.prefix)
  await using session = await sessionOn(options.url ?? coordinator.url(), 240_000)
  await migrateUp(session, namespace, { distribute: { partitions: options.partitions } })
  const layout = await readLayout(session, namespace)
  if (layout === undefined) throw new Error(`${schema} is not distributed`)
  return { schema, namespace, layout }
}

/** Whether this Citus distributes only the namespaces of a superuser. */
export async function needsSuperuser({ coordinator }: Cluster): Promise<boolean> {
  const sql = `select from pg_settings where name = 'citus.metadata_replay_protection'`
  return (await coordinator.sql(sql)).length > 0
}

/** Lets an ordinary role distribute in `work`. That leaves what an upgrade from an earlier Citus would. */
export async function asOnEarlierCitus<T>(
  cluster: Cluster,
  role: string,
  work: () => Promise<T>,
): Promise<T> {
  if (!(await needsSuperuser(cluster))) return work()
  await cluster.coordinator.sql(`alter role ${role} superuser`)
  try {
    return await work()
  } finally {
    await cluster.coordinator.sql(`alter role ${role} nosuperuser`)
  }
}

export async function holderOf(
  { coordinator, nodes }: Cluster,
  schema: string,
): Promise<CitusServer> {
  const [row] = await coordinator.sql(
    `select nodeport from pg_dist_shard join pg_dist_shard_placement using (shardid) join pg_class c on c.oid = logicalrelid
    where relnamespace = quote_ident($1)::regnamespace limit 1`,
    [schema],
  )
  const holder = [coordinator, ...nodes].find(({ port }) => port === row?.['nodeport'])
  if (holder === undefined) throw new Error(`${schema} has no holder`)
  return holder
}

/** Returns the new holder, by default the next node. */
export async function move(
  cluster: Cluster,
  schema: string,
  {
    to,
    mode = 'block_writes',
  }: { readonly to?: CitusServer; readonly mode?: 'block_writes' | 'force_logical' | 'auto' } = {},
): Promise<CitusServer> {
  const { coordinator, nodes } = cluster
  const target = to ?? nodes[nodes.indexOf(await holderOf(cluster, schema)) + 1] ?? nodes[0]
  const sql = `select citus_schema_move(quote_ident($1)::regnamespace, '127.0.0.1', $2, $3)`
  for (let attempt = 1; ; attempt += 1) {
    try {
      await coordinator.sql(sql, [schema, target.port, mode])
      return target
    } catch (error) {
      // Citus is still dropping the shards of an earlier move.
      if (attempt === 50 || !String(error).includes('orphaned')) throw error
      await sleep(200)
    }
  }
}

export async function connectTo(url: string): Promise<Client & AsyncDisposable> {
  const client = new Client(url)
  client.on('error', () => undefined)
  await client.connect()
  return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() })
}

/** Commits `work`, which must write to `victim`, but leaves it prepared there until `origin.recover()`. */
export async function inDoubt<T>(
  { coordinator, nodes }: Cluster,
  { victim, origin = coordinator }: { readonly victim: CitusServer; readonly origin?: CitusServer },
  work: (tx: Client) => Promise<T>,
): Promise<T> {
  const other = nodes.find((node) => node !== victim && node !== origin) ?? nodes[0]
  const id = await gateOn(coordinator, other)
  await using gate = await connectTo(other.url())
  await using tx = await connectTo(origin.url())
  await gate.query('select pg_advisory_lock(7)')
  const { rows } = await tx.query<{ pid: number }>('select pg_backend_pid() as pid')
  await tx.query('begin')
  const result = await work(tx)
  await tx.query('insert into gated values ($1)', [id])
  const commit = tx.query('commit')
  const cut = `select pg_terminate_backend(pid, 10000) from pg_stat_activity
    where state = 'idle' and wait_event = 'ClientRead' and query ~ '^PREPARE TRANSACTION .citus_[0-9]+_${rows[0]?.pid}_'
      and state_change < now() - interval '200 ms'`
  while ((await victim.sql(cut)).length === 0) await Promise.race([sleep(100), commit])
  await gate.query('select pg_advisory_unlock(7)')
  await commit
  return result
}

/** Returns an id of `gated` whose commit waits for advisory lock 7 on `node`. */
async function gateOn(coordinator: CitusServer, node: CitusServer): Promise<unknown> {
  await using setup = await connectTo(coordinator.url())
  if ((await setup.query(`select where to_regclass('gated') is null`)).rowCount === 1)
    for (const sql of [
      'create table gated (id int)',
      `select create_distributed_table('gated', 'id', shard_count => 3, colocate_with => 'none')`,
      'create function wait_at_gate() returns trigger language plpgsql as $$ begin perform pg_advisory_lock_shared(7), pg_advisory_unlock_shared(7); return null; end $$',
      'set citus.enable_unsafe_triggers = on',
      'create constraint trigger gate after insert on gated initially deferred for each row execute function wait_at_gate()',
    ])
      await setup.query(sql)
  const [row] = await coordinator.sql(
    `select id from generate_series(1, 50) id
    join pg_dist_shard_placement on shardid = get_shard_id_for_distribution_column('gated', id) where nodeport = $1`,
    [node.port],
  )
  return row?.['id']
}
