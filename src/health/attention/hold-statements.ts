import { RATE_LIMITED_NOTE } from '../../core/contracts/stored-markers.ts'
import { sqlOption } from '../../core/job-options.ts'
import { sqlHasGroup, sqlHasNoGroup, sqlQueueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { firstJobsOfGroups } from '../../jobs/inspect/group-statements.ts'

/** A queue or group whose runs keep throwing `RateLimited`. */
export interface RateLimitedRow {
  readonly queue: StoredQueue
  /** The job that was rate-limited last. */
  readonly job_id: string
  readonly kind: string
  /** Since when jobs have waited. */
  readonly since: number
  /** No job has completed since then. */
  readonly idle_since: number
}

// Longer than the wait for an hourly quota.
export const MAX_IDLE_MS: number = 2 * 3_600_000
const IDLE_SINCE = `$now::text::timestamptz - interval '${MAX_IDLE_MS} ms'`
const MAX_HOLDS = 50
const MAX_GROUPS = 50
const MAX_PENDING_JOBS = 2_000
const MAX_ENTRIES = 200

export const hasCompleted = (queue: string, since: string, kind?: string): string => `(
      select true
      from (
        select at, queue, kind, completed from millrace.rollups
        union all
        select at, queue, kind, completed from millrace.rollup_minutes
        union all
        select at, queue, kind, completed from millrace.rollup_hours
      ) r
      where r.at >= ${since} and r.queue = ${queue} and r.completed > 0${kind === undefined ? '' : ` and r.kind = ${kind}`}
      limit 1
    ) is true`

const completions = (condition: string, order: string, limit: number): string => `(
      select f.queue from millrace.finished f where f.state = 'completed' and f.finished_at ${condition}
      order by f.finished_at ${order} limit ${limit}
    )`

const pending = (order: string): string => `(
        select r.job_id, r.kind, r.reason, r.due_at
        from millrace.ready r
        where r.queue = l.queue and r.priority = l.priority and r.due_at <= h.held_until
        order by r.due_at ${order}, r.job_id ${order}
        limit l.jobs
      )`

// Holds have no history, so this reads the journals of a few pending jobs, and looks for three holds in a row. A
// rate-limited job goes to the back of its queue: its due time does not show how long it has waited.
//
// Completions are counted by queue, not by group. Those of a group are searched among the newest, and around its last
// rate-limited run, when it was not on hold. If completed jobs leave no record, one job must have been rate-limited often.
//
// A job that completes steps makes progress. One with a carry may do so, and gets a day.
export const rateLimitedQueues: Statement<Record<string, never>, RateLimitedRow> = statement(
  'rate_limited_queues',
  `
with progressing as materialized (
  select distinct queue from ${completions(`> ${IDLE_SINCE}`, 'desc', 20_000)} f
),
held as materialized (
  select l.queue, l.held_until
  from millrace.queue_limits l
  where case
    when (l.held_until > $now::text::timestamptz - interval '4 minutes') is not true then false
    when exists (select from millrace.queues q where q.queue in (l.queue, ${sqlQueueOf('l.queue')}) and q.paused_at is not null) then false
    when ${sqlHasGroup('l.queue')} then l.queue not in (select queue from progressing)
    else not ${hasCompleted('l.queue', IDLE_SINCE)}
  end
  order by row_number() over (partition by ${sqlQueueOf('l.queue')} order by l.changed_at)
  limit ${MAX_HOLDS}
),
repeated as materialized (
  select h.queue, x.*
  from held h
  cross join lateral (
    with pending as materialized (
      select r.*
      from (
        select h.queue, p.level::smallint as priority, ${MAX_PENDING_JOBS} as jobs from generate_series(0, 9) p (level)
        union all
        select f.queue, f.priority, ${MAX_PENDING_JOBS / MAX_GROUPS}
        from ${firstJobsOfGroups('h.queue', MAX_GROUPS)} f
        where ${sqlHasNoGroup('h.queue')}
      ) l
      cross join lateral (${pending('desc')} union ${pending('asc')}) r
    ),
    entries as (
      select j.job_id, j.kind, e.*, bool_or(e.is_progress) over (partition by j.job_id order by e.id desc) as is_over
      from (
        select distinct on (1) date_trunc('second', due_at), job_id, kind from pending where reason = 'pause' order by 1 desc, 2 limit 10
      ) j
      cross join lateral (
        select e.id, e.at, e.started_at, e.due_at, e.outcome, e.outcome = 'paused' and starts_with(e.note, '${RATE_LIMITED_NOTE} ') is not true as is_progress
        from millrace.journal e
        where e.job_id = j.job_id
        order by e.id desc
        limit ${MAX_ENTRIES}
      ) e
    ),
    rate_limited as materialized (
      select *, count(*) over (partition by job_id) as of_job from entries where not is_over and outcome = 'paused'
    )
    select
      third.job_id, third.kind, third.at, third.of_job, least(first.due_at, ${IDLE_SINCE}) as idle_since,
      least(
        (select min(due_at) from pending), (select min(at) from rate_limited),
        case when third.of_job > ${MAX_ENTRIES / 2} then j.created_at end
      ) as since,
      (substring(${sqlOption('keep.completed')}::text from '^[0-9]+$')::numeric < ${MAX_IDLE_MS}) is true as leaves_no_record
    from (select * from rate_limited order by at desc limit 1) third
    cross join lateral (select * from rate_limited where due_at <= third.started_at and id < third.id order by at desc limit 1) second
    cross join lateral (select * from rate_limited where due_at <= second.started_at and id < second.id order by at desc limit 1) first
    cross join lateral (select created_at, options from millrace.jobs j where j.id = third.job_id limit 1) j
  ) x
)
select
  x.queue, x.job_id, x.kind, (extract(epoch from x.since) * 1000)::float8 as since,
  (extract(epoch from x.idle_since) * 1000)::float8 as idle_since
from repeated x
where case
  when x.since > ${IDLE_SINCE} then false
  when (select max(s.finished_at) from millrace.steps s where s.job_id = x.job_id) >= x.idle_since then false
  when x.since > $now::text::timestamptz - interval '24 hours' and (select true from millrace.carries c where c.job_id = x.job_id) then false
  when exists (
    select
    from (${completions('between x.idle_since and x.at', 'desc', 2_000)} union all ${completions('> x.at', 'asc', 2_000)}) f
    where x.queue in (f.queue, ${sqlQueueOf('f.queue')})
  ) then false
  when not ${hasCompleted(sqlQueueOf('x.queue'), 'x.idle_since')} then true
  else ${sqlHasGroup('x.queue')} and (not x.leaves_no_record or x.of_job >= 10)
end
order by x.since, x.queue`,
)

/** Those of these groups that have a pending or a running job. */
export const groupsWithJobs: Statement<{ groups: string }, { queue: StoredQueue }> = statement(
  'groups_with_jobs',
  `
select g.queue
from json_array_elements_text($groups::text::json) g (queue)
where (select true from millrace.ready r where r.queue = g.queue order by r.priority, r.due_at, r.job_id limit 1)
  or g.queue in (select l.queue from millrace.leases l)`,
)
