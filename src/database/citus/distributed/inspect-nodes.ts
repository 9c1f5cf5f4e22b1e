// How `doctor` and `verify` read nodes. They use no fence, so they also work while a move blocks the namespace.
import { clientError, DatabaseError } from '../../../errors.ts'
import type { Engine, Queryable, ServerAddress, SessionOptions } from '../../database.ts'
import { literal, quoted } from '../../namespace.ts'
import type { Namespace } from '../../namespace.ts'
import { bind, unlistedStatement } from '../../statement.ts'
import { delayedCommitsWhere } from '../barrier.ts'
import type { CommitBarrier } from '../barrier.ts'
import { RECOVER_PREPARED } from '../cluster-check.ts'
import type { ClusterCheck, ClusterWarning } from '../cluster-check.ts'
import { checkLogins, unreachableNode } from '../node-connections.ts'
import type { Layout } from './layout.ts'
import { versionProblem } from './start-check.ts'
import { preparationSql } from './storage-sql.ts'

export { preparationSql }
export { onShards } from './layout.ts'
export { checkOwner } from './ownership.ts'

export interface NodeAddress extends ServerAddress {
  readonly group: number
  /** For messages. */
  readonly name: string
}

/** Citus hides shards from `pg_class`, and so from the statistics. */
export const SHOW_SHARDS = `set local citus.enable_manual_changes_to_shards = on; set local citus.show_shards_for_app_name_prefixes = '*'`

const primaryNodes = unlistedStatement<{ shard: number | null }, unknown>(
  'primary_nodes',
  `
select groupid, nodename, nodeport
from pg_catalog.pg_dist_node
where noderole = 'primary'
  and (isactive and $shard::int8 is null or groupid in (select groupid from pg_catalog.pg_dist_placement where shardid = $shard::int8))
order by groupid`,
)

// A move locks the colocation group of its schema on every node. Before it copies, its replication slot waits for all
// transactions that have written on the source.
const nodeState = unlistedStatement<{ wait_ms: number }, unknown>(
  'node_state',
  `
select g.groupid, current_setting('citus.version') as version, m.schema, m.blockers
from pg_catalog.pg_dist_local_group g
left join (
  select s.schemaid::regnamespace::text as schema, array_to_string(pg_blocking_pids(l.pid), ', ') as blockers
  from pg_catalog.pg_locks l
  left join pg_catalog.pg_database d on d.oid = l.database and d.datname = current_database()
  left join pg_catalog.pg_dist_schema s on s.colocationid = l.objid::int8 and d.oid is not null
    and l.locktype = 'advisory' and l.objsubid = 8 and l.mode = 'ExclusiveLock'
  where (s.schemaid is not null or l.pid in (
      select active_pid from pg_catalog.pg_replication_slots where database = current_database() and slot_name ^@ 'citus_shard_move_'
    ))
    and l.waitstart <= clock_timestamp() - $wait_ms::int * interval '1 ms'
) m on true`,
)

async function readNodes(
  coordinator: Queryable,
  namespace: Namespace,
  shard: number | null,
): Promise<readonly NodeAddress[]> {
  const rows = await coordinator.query(bind(primaryNodes, { shard }, namespace))
  return rows.map(({ groupid, nodename, nodeport }) => {
    const [host, port] = [String(nodename), Number(nodeport)]
    return { group: Number(groupid), host, port, name: `node ${host}:${port}` }
  })
}

export async function readHolder(
  coordinator: Queryable,
  namespace: Namespace,
  layout: Layout,
): Promise<NodeAddress> {
  const [holder] = await readNodes(coordinator, namespace, layout.anchorId)
  if (holder === undefined)
    throw clientError(`Citus has no primary node for schema "${namespace.schema}".`)
  return holder
}

/** The caller closes it. */
export function engineOf(coordinator: Engine, { group, host, port }: NodeAddress): Engine {
  // Citus often knows the coordinator as localhost.
  const engine = coordinator.clone?.(group === 0 ? undefined : { host, port })
  if (engine === undefined) throw clientError('this client cannot connect to Citus nodes.')
  return engine
}

/** Connects to every node as a client would, and looks for moves that have waited for `moveMs`. */
export async function checkNodes(
  coordinator: Queryable,
  { engine, namespace }: { readonly engine: Engine; readonly namespace: Namespace },
  { moveMs, ...options }: SessionOptions & { readonly moveMs: number },
): Promise<ClusterCheck> {
  async function checkNode(node: NodeAddress): Promise<readonly ClusterWarning[]> {
    await using own = engineOf(engine, node)
    await using session = await own.connect(options)
    const rows = await session.query(bind(nodeState, { wait_ms: moveMs }, namespace))
    if (rows[0]?.['groupid'] !== node.group) throw clientError('its address leads to another node.')
    const problem = versionProblem(String(rows[0]['version']))
    if (problem !== undefined)
      return [
        {
          code: 'server-version',
          level: 'error',
          subject: node.name,
          message: `${problem.what}.`,
          cure: problem.command,
        },
      ]
    return rows.flatMap(({ schema, blockers }) =>
      typeof blockers === 'string' && blockers !== '' ? [waitingMove(node, schema, blockers)] : [],
    )
  }
  const nodes = await readNodes(coordinator, namespace, null)
  const results = nodes.map((node) =>
    checkNode(node).catch((error: unknown) => {
      if (!(error instanceof DatabaseError)) throw error
      return [unreachableNode(node.name, `this machine cannot use it: ${error.message}`)]
    }),
  )
  const warnings = (await Promise.all(results)).flat()
  if (warnings.length > 0) return { warnings }
  return checkLogins(coordinator, namespace, { isDistributed: true })
}

function waitingMove(node: NodeAddress, schema: unknown, blockers: string): ClusterWarning {
  // A prepared transaction has no process.
  const isPrepared = blockers.split(', ').includes('0')
  return {
    code: 'waits-too-long',
    subject: typeof schema === 'string' ? `move of schema ${schema}` : `move from ${node.name}`,
    message: `it is waiting for ${isPrepared ? 'a prepared' : 'an open'} transaction on ${node.name}. ${schema === null ? 'It has not started to copy, and blocks nothing.' : 'Later calls for this schema on that node wait for the move.'}`,
    cure: isPrepared
      ? RECOVER_PREPARED
      : `Cancel the move, or end the transaction. On that node: select pg_terminate_backend(unnest(array[${blockers}]))`,
  }
}

export const readDelays: CommitBarrier['delays'] = (runner) =>
  runner.run(delayedCommitsWhere('true'), {})

/** Citus takes one trigger in each statement, and needs a setting for it. */
export function enableTriggersSql(alter: string, names: readonly string[], prefix: string): string {
  const statements = names.map((name) => {
    const isAlways = preparationSql().includes(`always trigger {{${name.slice(prefix.length)}}}`)
    return `${alter} enable ${isAlways ? 'always ' : ''}trigger ${quoted(name)}`
  })
  return `do ${literal(`begin set local citus.enable_unsafe_triggers = on; ${statements.join('; ')}; end`)}`
}
