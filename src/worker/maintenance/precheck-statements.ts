import { RANGE_STEPS } from '../../core/time/time-ranges.ts'
import { statement } from '../../database/statement.ts'
import type { Parameters, Statement } from '../../database/statement.ts'
import { ANY_OPEN_CHILD } from '../../jobs/workflow/open-children.ts'

/** It takes the parameters of a larger statement, and returns a row whenever that one may find work. */
export type Precheck = Statement<Parameters, { found: boolean }>

const firstRow = (table: string, order: string, condition = 'true'): string =>
  `select true as found from millrace.${table} where ${condition} order by ${order} limit 1`

export const anyLapsedLease: Precheck = statement(
  'any_lapsed_lease',
  firstRow(
    'leases',
    'lease_ends_at',
    'lease_ends_at >= $mark::text::timestamptz and lease_ends_at < $until::text::timestamptz',
  ),
)

export const anyRerun: Precheck = statement(
  'any_rerun',
  firstRow('ready', 'kind, dedup_key', `reason = 'rerun'`),
)

export const anySignalOrChild: Precheck = statement(
  'any_signal_or_child',
  `select true as found where (${firstRow('signals', 'id', 'is_new')}) or ${ANY_OPEN_CHILD}`,
)

export const anySuspension: Precheck = statement(
  'any_suspension',
  firstRow('suspensions', 'check_at desc'),
)

export const anyOldRecord: Precheck = statement(
  'any_old_record',
  firstRow('finished', 'prune_at', 'prune_at < $now::text::timestamptz'),
)

export interface CleanupRow {
  readonly has_pending: boolean
  readonly may_have_due: boolean
  readonly has_expired: boolean
  readonly has_rollups: boolean
  readonly has_events: boolean
}

// With more pending jobs than this, `sample_backlog` finds out whether any is due.
const MAX_PENDING = 100
const STEP_LENGTHS = Object.values(RANGE_STEPS).map(({ everyMs }) => everyMs)

// Finds out which of the cleaner's tasks of each minute have work. If no job is due, it stores the zeros that
// `sample_backlog` would, under the same lock. They never replace a count, because a step keeps its maximum.
export const pollCleanup: Statement<Record<string, never>, CleanupRow> = statement(
  'poll_cleanup',
  `
with pending as materialized (
  select
    count(*) > 0 as has_pending,
    (count(*) = ${MAX_PENDING} or min(due_at) <= $now::text::timestamptz) is true as may_have_due
  from (select due_at from millrace.ready order by queue limit ${MAX_PENDING}) r
),
stored as (
  insert into millrace.time_series (every_ms, at, queue, kind, due)
  select ms, date_bin(ms * interval '1 millisecond', $now::text::timestamptz, 'epoch'), '', '', 0
  from unnest('{${STEP_LENGTHS.join(',')}}'::int[]) ms
  where (
    select case when not may_have_due then pg_try_advisory_xact_lock(hashtextextended('{{channel}} backlog', 0)) end
    from pending
  )
  on conflict (every_ms, at, queue, kind) do nothing
)
select
  has_pending, may_have_due,
  (${firstRow('ready', 'expires_at', 'expires_at <= $now::text::timestamptz')}) is true as has_expired,
  (${firstRow('rollups', 'at desc')}) is true as has_rollups,
  (${firstRow('event_inbox', 'stream')}) is true as has_events
from pending`,
)
