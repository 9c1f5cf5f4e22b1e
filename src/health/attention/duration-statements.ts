import { sqlIsGroupOf } from '../../core/stored-queue.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { KNOWN_QUEUES } from '../../jobs/inspect/group-statements.ts'
import { fineSum, histogramSum } from '../../jobs/events/rollup-statements.ts'

/** A run or a wait needs attention if it is this many times as long as usual. */
export const MAX_TIMES_USUAL = 10

export interface LongRunRow {
  readonly job_id: string
  readonly kind: string
  readonly worker: string
  readonly started_at: number
  readonly has_progress: boolean
  /** The schedule that skips its times while this job runs. */
  readonly schedule: string | null
}

/** Up to 1 000 runs that began before then, first the oldest of each kind. */
export const longRuns: Statement<{ before: string }, LongRunRow> = statement(
  'long_runs',
  `
with runs as materialized (
  select l.job_id, l.kind, l.worker, l.started_at, l.progress_done is not null as has_progress
  from millrace.leases l
  where l.started_at < $before::text::timestamptz and l.lease_ends_at > $now::text::timestamptz
  order by row_number() over (partition by l.kind order by l.started_at, l.job_id)
  limit 1000
)
select
  r.job_id, r.kind, r.worker, (extract(epoch from r.started_at) * 1000)::float8 as started_at, r.has_progress,
  (
    select s.schedule
    from millrace.schedules s
    where s.schedule = (select j.schedule from millrace.jobs j where j.id = r.job_id)
      and s.last_job_id = r.job_id and s.skips_overlap and s.paused_at is null
  ) as schedule
from runs r
order by r.started_at, r.job_id`,
)

export interface RunTimesRow {
  readonly kind: string
  /** The mean of its slowest hour. */
  readonly mean_ms: number
  /** For `readHistogram`. */
  readonly run_times: string
  readonly fine_run_times: string | null
}

/** How long the runs of these kinds took. Kinds with too few completed runs are left out. */
export const runTimes: Statement<{ kinds: string; since: string; min_runs: number }, RunTimesRow> =
  statement(
    'run_times',
    `
select
  r.kind, coalesce(max(r.run_ms::float8 / (r.completed + r.failed)) filter (where r.completed > 0), 0) as mean_ms,
  array_to_string(${histogramSum('run_times')}, ',') as run_times, ${fineSum('fine_run_times')} as fine_run_times
from (
  select at, kind, completed, failed, run_ms, run_times, fine_run_times from millrace.rollups
  union all
  select at, kind, completed, failed, run_ms, run_times, fine_run_times from millrace.rollup_hours
) r
where r.at > $since::text::timestamptz
  and r.kind = any (array(select json_array_elements_text($kinds::text::json)))
group by r.kind
having sum(r.completed) >= $min_runs::int`,
  )

/** The workflows of a kind that wait far too long at the same step. */
export interface StuckWaitRow {
  readonly kind: string
  readonly jobs: number
  /** Not all suspended jobs were read. */
  readonly has_more: boolean
  /** The one that has waited longest, and since when. */
  readonly job_id: string
  readonly since: number
  readonly usual_ms: number
  /** What that one waits for. Null: any of several signals. */
  readonly signal: string | null
}

const MIN_WAIT = "interval '15 minutes'"
const MIN_ENDED_WAITS = 5
const MAX_JOBS_OF_SCAN = 1_000
const MAX_JOBS = 5_000
const MAX_STEPS = 50_000

const pending = (condition: string, order: string): string => `(
      select r.job_id, r.kind
      from (select r.job_id, r.kind, r.reason from millrace.ready r where ${condition} order by ${order} limit (select jobs from share)) r
      where r.reason = 'suspend'
      limit ${MAX_JOBS_OF_SCAN}
    )`
const ofLevel = (due: string): string =>
  pending(`r.queue = q.queue and r.priority = p.level::smallint and ${due}`, 'r.due_at, r.job_id')

const neighbours = (side: '<' | '>', limit: number): string => `(
      select n.job_id
      from (
        select s.job_id, s.name from millrace.steps s where s.job_id ${side} g.job_id
        order by s.job_id${side === '<' ? ' desc' : ''} limit ${limit}
      ) n
      where n.name = g.name
      limit 200
    )`

// An index of waits would slow every step, so this reads samples: the jobs of each queue whose timeouts end first, and the
// oldest without one. A job that also sleeps or waits for a child is not stuck, and neither is a loop of `run.receive`.
//
// The usual time is that of the jobs enqueued around the oldest one. The newest jobs would show only the waits that end quickly.
// A wait that timed out or lost a race shows that the signal is optional for so long. Long waits that ended within the last
// hour are left out, or signalling some stuck workflows would hide the others.
export const stuckWaits: Statement<{ max_rows: number }, StuckWaitRow> = statement(
  'stuck_waits',
  `
with recursive ${KNOWN_QUEUES},
share as materialized (
  select greatest(100, least(10000, $max_rows::int / greatest(1, count(*))))::int8 as jobs from known
),
suspended as materialized (
  select r.job_id, r.kind
  from known q
  cross join lateral (
    select r.*
    from generate_series(0, 9) p (level)
    cross join lateral (${ofLevel("r.due_at > $now::text::timestamptz and r.due_at < 'infinity'")}
      union all ${ofLevel("r.due_at = 'infinity'")}) r
    union all ${pending(`q.has_groups and ${sqlIsGroupOf('r.queue', 'q.queue')} and r.due_at > $now::text::timestamptz`, 'r.queue, r.priority, r.due_at, r.job_id')}
  ) r
  where (select true from millrace.steps s order by s.job_id limit 1)
  order by row_number() over (partition by r.kind order by r.job_id)
  limit ${MAX_JOBS}
),
their_steps as materialized (
  select j.job_id, j.kind, s.*
  from suspended j
  cross join lateral (
    select s.name, s.type, s.outcome = 'waiting' as is_open, s.started_at, s.accepts is not null as is_receive
    from millrace.steps s
    where s.job_id = j.job_id
    offset 0
  ) s
  limit ${MAX_STEPS}
),
waits as materialized (
  select s.job_id, s.kind, min(s.name) filter (where s.is_open) as name, max(s.started_at) filter (where s.is_open) as since
  from their_steps s
  group by s.job_id, s.kind
  having bool_and(s.type = 'signal') filter (where s.is_open)
    and count(*) filter (where s.is_receive) <= 1
    and max(s.started_at) filter (where s.is_open) < $now::text::timestamptz - ${MIN_WAIT}
),
by_step as materialized (
  select w.kind, w.name, (array_agg(w.job_id order by w.since, w.job_id))[1] as job_id, min(w.since) as since, array_agg(w.since) as starts
  from waits w
  group by w.kind, w.name
  order by row_number() over (partition by w.kind order by count(*) desc, min(w.since))
  limit 20
),
usual as materialized (
  select g.*, u.waited
  from by_step g
  cross join lateral (
    select
      greatest(percentile_disc(0.95) within group (order by e.waited), max(e.waited) filter (where e.outcome <> 'completed')) as waited
    from (${neighbours('<', 10_000)} union all ${neighbours('>', 2_000)}) n
    cross join lateral (
      select s.outcome, x.ended_at, x.ended_at - s.started_at as waited
      from millrace.steps s
      cross join lateral (
        select coalesce(s.finished_at, (
          select f.finished_at from millrace.finished f where f.job_id = s.job_id and f.state = 'completed'
        )) as ended_at
        offset 0
      ) x
      where s.job_id = n.job_id and s.name = g.name and s.type = 'signal'
        and (select j.kind from millrace.jobs j where j.id = n.job_id) = g.kind
      limit 1
    ) e
    where e.waited < ${MIN_WAIT} or e.ended_at < $now::text::timestamptz - interval '1 hour'
      or (e.outcome <> 'completed' and e.ended_at is not null)
    having count(*) >= ${MIN_ENDED_WAITS}
  ) u
)
select
  u.kind, c.jobs::int4 as jobs,
  (select count(*) from suspended) >= (select least(jobs, ${MAX_JOBS_OF_SCAN}) from share)
    or (select count(*) from their_steps) = ${MAX_STEPS} as has_more,
  u.job_id, (extract(epoch from u.since) * 1000)::float8 as since, (extract(epoch from u.waited) * 1000)::float8 as usual_ms,
  (
    select case when s.accepts is null then s.name when json_array_length(s.accepts) = 1 then s.accepts ->> 0 end
    from millrace.steps s
    where s.job_id = u.job_id and s.name = u.name
    limit 1
  ) as signal
from usual u
cross join lateral (
  select count(*) as jobs from unnest(u.starts) s (at) where $now::text::timestamptz - s.at > ${MAX_TIMES_USUAL} * u.waited
) c
where c.jobs > 0
order by u.since, u.kind`,
)
