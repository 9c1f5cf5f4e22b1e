import { unlistedStatement } from '../../database/statement.ts'
import { LIMITED_QUEUES } from '../../queues/statements.ts'
import { createFinding } from './check.ts'
import type { CheckContext, CheckResult } from './check.ts'

export interface LimitedQueueRow {
  readonly queue: string
  /** The code declares a rate, and no override replaces it. */
  readonly has_declared_rate: boolean
}

const queueWideLimits = unlistedStatement<Record<string, never>, LimitedQueueRow>(
  'queue_wide_limits',
  `
select queue, jsonb_strip_nulls(declared) ?| '{rate,rates}' and not override ?| '{rate,rates}' as has_declared_rate
from (${LIMITED_QUEUES}) l
where jsonb_strip_nulls(declared || override) ?| '{concurrency,rate,rates}'
order by queue`,
)

export function readLimitedQueues({ runner }: CheckContext): Promise<readonly LimitedQueueRow[]> {
  return runner.run(queueWideLimits, {})
}

const dumpLocks = unlistedStatement<
  Record<string, never>,
  { tables: number; locks: number; sessions: number }
>(
  'dump_locks',
  `
select
  count(*)::int4 as tables,
  current_setting('max_locks_per_transaction')::int4 as locks,
  current_setting('max_connections')::int4 + current_setting('max_prepared_transactions')::int4 as sessions
from pg_catalog.pg_class
where relkind in ('r', 'p') and relpersistence <> 't'
  and relnamespace::regnamespace::text not in ('pg_catalog', 'information_schema')`,
)

/** The server may fit more locks into spare memory, so this warns before a dump fails. */
export async function checkDumpLocks({ runner, limits }: CheckContext): Promise<CheckResult> {
  const [row] = await runner.run(dumpLocks, {})
  if (row === undefined || row.tables <= row.locks * row.sessions * limits.dumpLocks)
    return { passed: ['the server has enough locks for pg_dump'] }
  const { tables, locks, sessions } = row
  const finding = createFinding('warning', 'schema-differs', {
    message: `pg_dump locks all ${tables} tables of this database, but the server guarantees only ${locks * sessions} locks. A dump may fail with "out of shared memory".`,
    cure: `Run this and restart the server, standbys first: alter system set max_locks_per_transaction = ${Math.ceil((2 * tables) / sessions)}`,
  })
  return { findings: [finding] }
}
