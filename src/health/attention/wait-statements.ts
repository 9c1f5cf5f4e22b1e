import { sqlIsGroupOf } from '../../core/stored-queue.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { KNOWN_QUEUES } from '../../jobs/inspect/group-statements.ts'
import { MAX_TIMES_USUAL } from './duration-statements.ts'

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
  /** Then the signal may be optional, and only the waits since the last one that received it count. */
  readonly has_timeout: boolean
  /** What that one waits for. Null: any of several signals. */
  readonly signal: string | null
}

const MIN_WAIT = "interval '15 minutes'"
const MIN_ENDED_WAITS = 5
const MAX_CHANCE = 0.001
const MAX_NEIGHBOURS = 200
const MAX_JOBS_OF_SCAN = 1_000
const MAX_JOBS = 5_000
const MAX_STEPS = 50_000

const pending = (condition: string, order: string): string => `(
      select r.job_id, r.kind
      from (select r.job_id, r.kind, r.reason from millrace.ready r where ${condition} order by ${order} limit (select jobs from share)) r
      where r.reason = 'suspend'
      limit ${MAX_JOBS_OF_SCAN}
    )`
const ofLevel = (due: string, order = 'asc'): string =>
  pending(
    `r.queue = q.queue and r.priority = p.level::smallint and ${due}`,
    `r.due_at ${order}, r.job_id ${order}`,
  )
const HAS_TIMEOUT = "r.due_at > $now::text::timestamptz and r.due_at < 'infinity'"

const neighbours = (side: '<' | '>=', limit: number): string => `(
      select n.job_id
      from (
        select s.job_id, s.name from millrace.steps s where s.job_id ${side} a.job_id
        order by s.job_id${side === '<' ? ' desc' : ''} limit ${limit}
      ) n
      where n.name = g.name
      limit ${MAX_NEIGHBOURS}
    )`

// An index of waits would slow every step, so this reads samples: the jobs of each queue whose timeouts end first and last, and the
// oldest without one. A job that also sleeps or waits for a child is not stuck, and neither is a loop of `run.receive`.
//
// The usual time is that of the jobs enqueued around the oldest one. The newest jobs would show only the waits that end quickly.
// A wait that timed out or lost a race shows that the signal is optional for so long. Long waits that ended within the last
// hour are left out, or signalling some stuck workflows would hide the others.
//
// A wait with a timeout expects that some signals never come. It is stuck only if they have stopped: so many waits in a row
// got none that the share of earlier misses cannot explain it. That needs the jobs around the newest long wait too, and those
// around `$recent_id`, in case the sample has only old waits.
export const stuckWaits: Statement<{ max_rows: number; recent_id: string }, StuckWaitRow> =
  statement(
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
    cross join lateral (${ofLevel(HAS_TIMEOUT)}
      union ${ofLevel(HAS_TIMEOUT, 'desc')}
      union all ${ofLevel("r.due_at >= 'infinity'")}) r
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
    select s.name, s.type, s.outcome = 'waiting' as is_open, s.started_at, s.until, s.accepts is not null as is_receive
    from millrace.steps s
    where s.job_id = j.job_id
    offset 0
  ) s
  limit ${MAX_STEPS}
),
waits as materialized (
  select s.job_id, s.kind, min(s.name) filter (where s.is_open) as name, max(s.started_at) filter (where s.is_open) as since,
    bool_or(s.is_open and s.until < 'infinity') is true as has_timeout
  from their_steps s
  group by s.job_id, s.kind
  having bool_and(s.type = 'signal') filter (where s.is_open)
    and count(*) filter (where s.is_receive) <= 1
    and max(s.started_at) filter (where s.is_open) < $now::text::timestamptz - ${MIN_WAIT}
),
by_step as materialized (
  select
    w.kind, w.name, w.has_timeout, max(w.job_id) as newest_id,
    (array_agg(w.job_id order by w.since, w.job_id))[1] as job_id, min(w.since) as since, array_agg(w.since) as starts
  from waits w
  group by w.kind, w.name, w.has_timeout
  order by row_number() over (partition by w.kind order by count(*) desc, min(w.since))
  limit 20
),
stuck as materialized (
  select g.kind, g.name, g.has_timeout, u.*
  from by_step g
  cross join lateral (
    with nearby as materialized (
      select n.job_id, e.*
      from (
        select distinct n.job_id
        from unnest(case when g.has_timeout then array[g.job_id, g.newest_id, $recent_id::text] else array[g.job_id] end) a (job_id)
        cross join lateral (${neighbours('<', 10_000)} union all ${neighbours('>=', 2_000)}) n
      ) n
      cross join lateral (
        select
          s.outcome = 'completed' as is_received, s.outcome = 'waiting' and f.state is null as is_open, s.started_at,
          coalesce(s.finished_at, case when f.state = 'completed' then f.finished_at end) as ended_at
        from millrace.steps s
        left join lateral (select f.state, f.finished_at from millrace.finished f where f.job_id = s.job_id limit 1) f on true
        where s.job_id = n.job_id and s.name = g.name and s.type = 'signal'
          and (select j.kind from millrace.jobs j where j.id = n.job_id) = g.kind
        limit 1
      ) e
    ),
    usual as materialized (
      select
        greatest(percentile_disc(0.95) within group (order by e.waited), max(e.waited) filter (where not e.is_received)) as waited,
        max(e.started_at) as last_started_at
      from (select *, ended_at - started_at as waited from nearby where ended_at is not null) e
      where case
        when e.is_received then e.waited < ${MIN_WAIT} or e.ended_at < $now::text::timestamptz - interval '1 hour'
        else not g.has_timeout
      end
      having count(*) >= ${MIN_ENDED_WAITS}
    )
    select g.job_id, g.since, u.waited, count(*) as jobs
    from usual u, unnest(g.starts) s (at)
    where not g.has_timeout and $now::text::timestamptz - s.at > ${MAX_TIMES_USUAL} * u.waited
    group by u.waited
    union all
    select
      (array_agg(e.job_id order by e.started_at, e.job_id) filter (where e.is_open))[1], min(e.started_at) filter (where e.is_open),
      u.waited, count(*) filter (where e.is_open)
    from usual u, nearby e
    where g.has_timeout and not e.is_received and e.started_at > u.last_started_at
    group by u.waited, u.last_started_at
    having count(*) filter (where $now::text::timestamptz - e.started_at > greatest(${MIN_WAIT}, ${MAX_TIMES_USUAL} * u.waited)) * (
      select ln((count(*) filter (where not b.is_received) + 1.0) / (count(*) + 2)) from nearby b where b.started_at <= u.last_started_at
    ) < ln(${MAX_CHANCE})
  ) u
)
select
  u.kind, u.jobs::int4 as jobs, u.has_timeout,
  (select count(*) from suspended) >= (select least(jobs, ${MAX_JOBS_OF_SCAN}) from share)
    or (u.has_timeout and u.jobs >= ${MAX_NEIGHBOURS})
    or (select count(*) from their_steps) = ${MAX_STEPS} as has_more,
  u.job_id, (extract(epoch from u.since) * 1000)::float8 as since, (extract(epoch from u.waited) * 1000)::float8 as usual_ms,
  (
    select case when s.accepts is null then s.name when json_array_length(s.accepts) = 1 then s.accepts ->> 0 end
    from millrace.steps s
    where s.job_id = u.job_id and s.name = u.name
    limit 1
  ) as signal
from stuck u
where u.jobs > 0
order by u.since, u.kind`,
  )
