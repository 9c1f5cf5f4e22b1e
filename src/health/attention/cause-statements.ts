import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { RUNS } from './failure-statements.ts'

/** The runs of a kind that ended in one minute, or in one hour before `$minutes_since`. */
export interface RunTimePeriodRow {
  readonly kind: string
  readonly at: number
  readonly runs: number
  readonly run_ms: number
}

/** The newest period comes first. */
export const runTimePeriods: Statement<
  { kinds: string; since: string; minutes_since: string },
  RunTimePeriodRow
> = statement(
  'run_time_periods',
  `
select
  r.kind, (extract(epoch from date_trunc('minute', r.at, 'UTC')) * 1000)::float8 as at,
  sum(${RUNS})::float8 as runs, sum(r.run_ms)::float8 as run_ms
from (
  select at, kind, completed, failed, lost, run_ms, run_times from millrace.rollups where at >= $since::text::timestamptz
  union all
  select at, kind, completed, failed, lost, run_ms, run_times from millrace.rollup_minutes where at >= $minutes_since::text::timestamptz
  union all
  select at, kind, completed, failed, lost, run_ms, run_times from millrace.rollup_hours
  where at >= $since::text::timestamptz and at < $minutes_since::text::timestamptz
) r
where r.kind = any (array(select json_array_elements_text($kinds::text::json)))
group by 1, 2
having sum(${RUNS}) > 0
order by 2 desc`,
)

export interface RunningKindRow {
  readonly kind: string
  readonly runs: number
  /** At least half of the runs began by then. */
  readonly started_at: number
}

export const runningKinds: Statement<{ kinds: string }, RunningKindRow> = statement(
  'running_kinds',
  `
select
  l.kind, count(*)::int4 as runs,
  (extract(epoch from percentile_disc(0.5) within group (order by l.started_at)) * 1000)::float8 as started_at
from millrace.leases l
where l.lease_ends_at > $now::text::timestamptz and l.kind = any (array(select json_array_elements_text($kinds::text::json)))
group by l.kind`,
)

export interface LockHolderRow {
  readonly pid: number
  readonly application: string | null
  readonly role: string
  readonly state: string
  /** The age of its transaction, or of the longest wait for it, in milliseconds. */
  readonly age: number
  readonly waiting: number
  /** How long the newest of those connections has waited, in milliseconds. */
  readonly shortest_wait: number
}

// Follows each waiting session to one that does not wait itself. Any session counts, because handlers may use the
// application's own pool. The limit is there because each call of pg_blocking_pids briefly stops the lock manager.
// The state of a session is null if this role may not see it.
export const rootBlockers: Statement<Record<string, never>, LockHolderRow> = statement(
  'root_blockers',
  `
with recursive waits as materialized (
  select w.*, pg_blocking_pids(w.pid) as blockers
  from (
    select l.pid, l.waitstart
    from pg_locks l
    join pg_stat_activity a on a.pid = l.pid
    where not l.granted and a.datname = current_database()
    order by l.waitstart
    limit 200
  ) w
),
chains as (
  select w.pid as waiter, w.waitstart, w.pid from waits w
  union
  select c.waiter, c.waitstart, unnest(w.blockers) from chains c join waits w on w.pid = c.pid
)
select
  c.pid, nullif(a.application_name, '') as application, a.usename::text as role, a.state,
  coalesce(extract(epoch from clock_timestamp() - least(a.xact_start, min(c.waitstart))) * 1000, 0)::float8 as age,
  count(*)::int4 as waiting,
  coalesce(extract(epoch from clock_timestamp() - max(c.waitstart)) * 1000, 0)::float8 as shortest_wait
from chains c
join pg_stat_activity a on a.pid = c.pid
where c.pid not in (select pid from waits) and a.state is not null and a.usename is not null
group by c.pid, a.application_name, a.usename, a.state, a.xact_start
order by waiting desc, age desc
limit 20`,
)
