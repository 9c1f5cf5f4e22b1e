// Statements run on the holder, inside the fence. This file lists those that need something else.
import { toArrayLiteral } from '../../../core/array-literal.ts'
import type { Query, Value } from '../../database.ts'
import type { Namespace } from '../../namespace.ts'
import { bind, paramsOf, unlistedStatement } from '../../statement.ts'
import { scheduleSubjectOf } from '../schedule-commits.ts'

/** Statements of lanes that concern the coordinator's sessions or listeners. */
export const ON_COORDINATOR: ReadonlySet<string> = new Set([
  'open_transaction',
  'end_transaction',
  'notify_channel',
])

// Claims, renewals and settlements are not listed: they must never wait.
const ADDRESSES_JOBS: Readonly<Record<string, 'read' | 'change' | 'filter'>> = {
  get_job: 'read',
  explain_job: 'read',
  acknowledge_jobs: 'change',
  cancel_in_transaction: 'change',
  cancel_jobs: 'change',
  force_cancel_jobs: 'change',
  matching_ids: 'change',
  read_job_options: 'change',
  related_jobs: 'change',
  reschedule_jobs: 'change',
  retriable_jobs: 'change',
  send_signals: 'change',
  jobs_of_key: 'filter',
  matching_jobs: 'filter',
  matching_keyed: 'filter',
  matching_key_only: 'filter',
  matching_receivers: 'filter',
  receivers_of_key: 'filter',
}

const ADDRESSES_SCHEDULE = new Set(['get_schedule', 'pause_schedule', 'remove_schedule'])

// `isPendingCommit` recognises the following statements by their names.
const awaitJobs = unlistedStatement<{ ids: Value; is_change: boolean }, never>(
  'await_commit_of_jobs',
  'select from millrace.await_jobs($ids::text::text[], $is_change::boolean)',
)

const awaitMatches = unlistedStatement<{ kinds: Value; dedup_key: Value }, never>(
  'await_commit_of_matches',
  'select from millrace.await_matches($kinds::text::text[], $dedup_key::text)',
)

const awaitSchedule = unlistedStatement(
  'await_commit_of_schedule',
  `select from millrace.require_ended(millrace.prepared_writers('progress', array[${scheduleSubjectOf('$schedule::text')}]))`,
)

/**
 * Citus may confirm a commit that is still prepared on the holder, and a later call must not miss its jobs. Returns the
 * query to send before `query`, which fails with a lock timeout while such a transaction has written those jobs.
 */
export function guardOf(query: Query, shards: Namespace): Query | undefined {
  if (ADDRESSES_SCHEDULE.has(query.name)) return bind(awaitSchedule, paramsOf(query), shards)
  const use = ADDRESSES_JOBS[query.name]
  if (use === undefined) return undefined
  const { id, ids, states = 'pending', kinds = null, dedup_key = null } = paramsOf(query)
  if (use === 'filter')
    return String(states).includes('pending')
      ? bind(awaitMatches, { kinds, dedup_key }, shards)
      : undefined
  const list = ids ?? toArrayLiteral([String(id)])
  return bind(awaitJobs, { ids: list, is_change: use === 'change' }, shards)
}
