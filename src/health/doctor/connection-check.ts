import { instantText } from '../../core/time/instant-text.ts'
import { formatNumber } from '../../core/numbers.ts'
import { quoted } from '../../database/namespace.ts'
import { WORKER_ALIVE_TTL_MS } from '../../jobs/inspect/known-workers.ts'
import { workerConnections } from '../../worker/presence/heartbeat-statements.ts'
import { formatCount } from '../../core/format/quantities.ts'
import { createFinding } from './check.ts'
import type { CheckResult, CheckContext } from './check.ts'
import { connectionCounts } from './server-statements.ts'

// As in docs/guide/production.md.
const CONNECTIONS_PER_CLIENT = 8
const ONE_WORKER = {
  workers: 1,
  needed: CONNECTIONS_PER_CLIENT,
  with_transactions: CONNECTIONS_PER_CLIENT,
}
const MAX_USED_SHARE = 0.9

interface Limit {
  readonly subject: string
  readonly limit: number
  readonly used: number
  readonly cure: (needed: number) => string
}

/** Whether the server, the role and the database allow as many connections as the workers open. */
export async function checkConnections(
  context: CheckContext,
  areTablesReadable: boolean,
): Promise<CheckResult> {
  const { role, database } = context.server
  const [row] = await context.runner.run(connectionCounts, {})
  if (row === undefined) return {}
  const limits: readonly Limit[] = [
    {
      subject: 'the server',
      limit: row.server_limit,
      used: row.server_used,
      cure: (needed) =>
        `alter system set max_connections = ${needed}, then restart the server. Or find idle connections: select application_name, count(*) from pg_stat_activity group by 1 order by 2 desc`,
    },
    {
      subject: `role ${role}`,
      limit: row.role_limit,
      used: row.role_used,
      cure: (needed) => `alter role ${quoted(role)} connection limit ${needed}`,
    },
    {
      subject: `database ${database}`,
      limit: row.database_limit,
      used: row.database_used,
      cure: (needed) => `alter database ${quoted(database)} connection limit ${needed}`,
    },
  ]
  const aliveAfter = instantText(context.executor.clock.now() - WORKER_ALIVE_TTL_MS)
  const [live] = areTablesReadable
    ? await context.runner.run(workerConnections, {
        alive_after: aliveAfter,
        usual: CONNECTIONS_PER_CLIENT,
      })
    : []
  const {
    workers,
    needed,
    with_transactions: max,
  } = live === undefined || live.workers === 0 ? ONE_WORKER : live
  const more = max > needed ? `, and ${formatNumber(max)} with run.transaction in every slot` : ''
  const findings = limits.flatMap(({ subject, limit, used, cure }) => {
    if (limit < 0 || (limit >= needed && used < limit * MAX_USED_SHARE)) return []
    return createFinding('warning', 'few-connections', {
      subject,
      message: `${formatNumber(used)} of ${formatCount(limit, 'connection')} are in use. ${formatCount(workers, 'worker')} may open ${formatNumber(needed)}${more}; if there are fewer, Millrace shares them, and jobs wait for each other. open({ connections }) sets a limit for each client.`,
      cure: cure(roundUp(Math.max(limit, used) + needed)),
    })
  })
  const text = `${formatNumber(row.server_used)} of ${formatCount(row.server_limit, 'connection')} are in use, ${formatNumber(row.own)} by Millrace; ${formatCount(workers, 'worker')} may open ${formatNumber(needed)}${more}`
  return { findings, passed: findings.length === 0 ? [text] : [] }
}

const roundUp = (value: number): number => Math.ceil(value / 10) * 10
