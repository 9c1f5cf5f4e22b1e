// The connections from one Citus server to the others.
import type { Queryable, Session } from '../database.ts'
import { literal } from '../namespace.ts'
import type { Namespace } from '../namespace.ts'
import { bind, unlistedStatement } from '../statement.ts'
import type { ClusterCheck, ClusterWarning } from './cluster-check.ts'

const CONNECT_TIMEOUT_MS = 2_000

// Citus waits for one silent node after the other. As in every session, the server's limit is a second after the client's.
const nodeTimeouts = unlistedStatement<{ timeout_ms: number }, unknown>(
  'node_timeouts',
  `
select total_ms, set_config('statement_timeout', (total_ms + 1000)::text, true),
  set_config('citus.node_connection_timeout', '${CONNECT_TIMEOUT_MS}', true)
from (select $timeout_ms::int + count(*)::int * ${CONNECT_TIMEOUT_MS} as total_ms from pg_dist_node) n`,
)

/**
 * Lets Citus give up on all nodes before a statement times out. If it is cancelled while `run_command_on_workers` or a
 * similar function connects, Citus frees memory twice, which can restart the server.
 */
export function withNodeTimeouts(
  session: Session,
  namespace: Namespace,
  timeoutMs: number,
): Queryable {
  return {
    query: (query) =>
      session.transaction(async (tx) => {
        const [row] = await tx.query(bind(nodeTimeouts, { timeout_ms: timeoutMs }, namespace))
        return tx.query({ ...query, timeoutMs: Number(row?.['total_ms']) })
      }),
  }
}

export function unreachableNode(subject: string, message: string): ClusterWarning {
  const cure =
    'Start the node or promote its standby. Clients and the coordinator must be able to log in to it with this role, at its address in: select * from pg_dist_node'
  return { code: 'unreachable', level: 'error', subject, message, cure }
}

// Citus reports a failed login like a stopped node. If it fails on all nodes at once, the role is the likelier cause.
const nodeLogins = unlistedStatement(
  'node_logins',
  `
select 'node ' || nodename || ':' || nodeport as name, success, result,
  not bool_or(success) over () and current_setting('is_superuser') = 'off'
    and clock_timestamp() < statement_timestamp() + interval '${CONNECT_TIMEOUT_MS} ms' as is_login_failure
from run_command_on_workers('select 1')`,
)

/** Ordinary tables work with a role that cannot log in to the nodes, so for them that is only a warning. */
export async function checkLogins(
  queryable: Queryable,
  namespace: Namespace,
  { isDistributed }: { readonly isDistributed: boolean },
): Promise<ClusterCheck> {
  const rows = await queryable.query(bind(nodeLogins, {}, namespace))
  const warnings = rows
    .filter(({ success }) => success !== true)
    .map(({ name, result, is_login_failure }): ClusterWarning => ({
      ...unreachableNode(String(name), `the coordinator cannot use it: ${String(result)}`),
      level: is_login_failure === true && !isDistributed ? 'warning' : 'error',
    }))
  const passed = `all Citus nodes are reachable${isDistributed ? ', and no move is waiting' : ''}`
  return { warnings, passed: rows.length > 0 && warnings.length === 0 ? [passed] : [] }
}

const TCP_SETTINGS =
  'tcp_user_timeout=10000 keepalives_idle=5 keepalives_interval=2 keepalives_count=3'

// Null: this role may not read it.
const nodeConninfo = unlistedStatement(
  'node_conninfo',
  `
select (select setting from pg_settings where name = 'citus.node_conninfo') as conninfo
where exists (select from pg_dist_node where groupid <> 0)`,
)

/** Citus does not time out a commit, so only TCP ends its wait for a node that has vanished. */
export async function checkTcpSettings(
  queryable: Queryable,
  namespace: Namespace,
): Promise<ClusterCheck> {
  const [row] = await queryable.query(bind(nodeConninfo, {}, namespace))
  if (row === undefined) return { warnings: [] }
  const { conninfo } = row
  if (typeof conninfo !== 'string')
    return { warnings: [], skipped: ['citus.node_conninfo: this role needs pg_read_all_settings'] }
  if (
    /tcp_user_timeout\s*=\s*'?[1-9]/.test(conninfo) &&
    /keepalives_idle\s*=\s*'?[1-9]/.test(conninfo)
  )
    return {
      warnings: [],
      passed: ['citus.node_conninfo on this server limits its wait for a vanished node'],
    }
  const warning: ClusterWarning = {
    code: 'waits-too-long',
    subject: 'citus.node_conninfo',
    message:
      'it lacks tcp_user_timeout or keepalives_idle. If a node vanishes, its transactions keep their locks for 15 minutes or more. Change it on every server, and shorten tcp_keepalives_idle there too.',
    cure: `alter system set citus.node_conninfo = ${literal(`${conninfo} ${TCP_SETTINGS}`.trim())}; select pg_reload_conf()`,
  }
  return { warnings: [warning] }
}
