import { arrayOf } from '../old-tables.ts'
import type { OldQuery } from '../old-tables.ts'
import { BATCH_SIZE } from '../source.ts'
import type { Batch } from '../source.ts'

export interface QueueRow {
  readonly queue: string
  readonly is_paused: boolean
  readonly concurrency: string | null
  /** The global rate limit. */
  readonly max: string | null
  readonly duration: string | null
  readonly has_limiter: boolean
}

// A worker's `limiter` is not stored, but its counter is.
export const readQueues: OldQuery<QueueRow> = {
  name: 'read_bullmq_queues',
  text: `
select
  queue, bool_or(field = 'paused') as is_paused, bool_or(field = 'limiter') as has_limiter,
  min(value) filter (where field = 'concurrency') as concurrency,
  min(value) filter (where field = 'max') as max,
  min(value) filter (where field = 'duration') as duration
from (select queue, field, value::text from bullmq.meta union all select queue, 'limiter', null from bullmq.rate_limit) m
group by queue`,
}

// A scheduler creates its next job ahead of time. That job moves or stays with it.
const IS_NEXT_JOB = `j.queue = s.queue and j.id = 'repeat:' || s.scheduler_id || ':' || s.next_run_ms`
const IS_UNSTARTED = `(j.state in ('waiting', 'delayed') and j.attempts_started = 0) is true`

export const listJobs: OldQuery<Batch> = {
  name: 'list_bullmq_jobs',
  text: `
with unfinished as (
  select j.queue, j.id, row_number() over (partition by j.queue order by j.seq) - 1 as ordinal
  from bullmq.job j
  where j.state not in ('completed', 'failed')
    and ($1::text = '[]' or j.queue = any (${arrayOf('$1')}))
    and not exists (
      select from bullmq.scheduler s
      where s.scheduler_id = j.scheduler_id and ${IS_NEXT_JOB} and ${IS_UNSTARTED}
    )
)
select queue, json_agg(id order by ordinal)::text as ids
from unfinished
group by queue, ordinal / ${BATCH_SIZE}
order by queue, min(ordinal)`,
}

const ITS_KEY =
  'bullmq.dedup d where d.queue = j.queue and d.dedup_id = j.dedup_id and d.job_id = j.id'

// A producer locks the row of a deduplication id and then its job. If it has the first, the job is
// left out: deleting both would deadlock with it.
export const lockJobs: OldQuery<{ id: string }> = {
  name: 'lock_bullmq_jobs',
  text: `
select j.id
from json_array_elements_text($2::text::json) as x(id)
cross join lateral (
  select queue, id, dedup_id from bullmq.job
  where queue = $1::text and id = x.id and (state in ('waiting', 'delayed')) is true
  limit 1
  for update skip locked
) j
where (select true from ${ITS_KEY}) is null
  or (select true from ${ITS_KEY} for update skip locked)`,
}

export interface JobRow {
  readonly queue: string
  readonly id: string
  readonly seq: string | undefined
  readonly name: string
  readonly state: string
  readonly payload: string
  readonly opts: string
  readonly priority: number
  readonly max_attempts: number
  readonly attempts_made: number
  readonly added_at: number
  readonly process_at: number | null
  readonly dedup_id: string | null
  readonly has_started: boolean
  readonly is_scheduled: boolean
  readonly is_failing: boolean
  readonly is_in_flow: boolean
  readonly has_successor: boolean
  /** Bull has added it, not BullMQ. */
  readonly is_bull?: boolean
}

export const readJobs: OldQuery<JobRow> = {
  name: 'read_bullmq_jobs',
  text: `
select
  j.queue, j.id, j.seq::text as seq, j.name, j.state::text as state, j.data::text as payload, j.opts::text as opts,
  j.priority, j.max_attempts, j.attempts_made, j.added_at_ms::float8 as added_at,
  j.process_at_ms::float8 as process_at, j.dedup_id,
  j.attempts_started > 0 as has_started,
  j.scheduler_id is not null as is_scheduled,
  j.deferred_failure is not null as is_failing,
  j.parent_id is not null or j.state = 'waiting-children' or (
    select true from bullmq.job_dependency d where d.parent_queue = j.queue and d.parent_id = j.id limit 1
  ) is not null as is_in_flow,
  (select true from bullmq.dedup_next n where n.queue = j.queue and n.dedup_id = j.dedup_id) is not null as has_successor
from json_array_elements_text($2::text::json) with ordinality as x(id, ordinal)
cross join lateral (select * from bullmq.job where queue = $1::text and id = x.id limit 1) j
where j.state not in ('completed', 'failed')
order by x.ordinal`,
}

export const removeJobs: OldQuery<never> = {
  name: 'remove_bullmq_jobs',
  text: `
with deleted as (
  delete from bullmq.job where queue = $1::text and id = any (${arrayOf('$2')})
  returning id, dedup_id
)
delete from bullmq.dedup
where queue = $1::text and dedup_id = any (array(select dedup_id from deleted))
  and ((dedup_id, job_id) in (select dedup_id, id from deleted)) is true`,
}

// A scheduler advances when a worker takes its next job, so the lock of that job stops it.
export const lockSchedulers: OldQuery<{ queue: string; id: string }> = {
  name: 'lock_bullmq_schedulers',
  text: `
select s.queue, s.scheduler_id as id
from bullmq.scheduler s
join bullmq.job j on ${IS_NEXT_JOB}
where ${IS_UNSTARTED}
for update skip locked`,
}

export interface SchedulerRow {
  readonly queue: string
  readonly id: string
  readonly name: string | null
  readonly pattern: string | null
  readonly every: number | null
  readonly tz: string | null
  readonly next_run: number
  readonly is_waiting: boolean
  readonly is_bull?: boolean
  readonly payload: string
  readonly opts: string
}

export const readSchedulers: OldQuery<SchedulerRow> = {
  name: 'read_bullmq_schedulers',
  text: `
select
  s.queue, s.scheduler_id as id, s.name, s.pattern, s.every_ms::float8 as every, s.tz,
  coalesce(s.next_run_ms, 0)::float8 as next_run,
  ${IS_UNSTARTED} as is_waiting,
  coalesce(s.template_data, j.data, '{}')::text as payload,
  coalesce(j.opts, s.template_opts, '{}')::text as opts
from bullmq.scheduler s
left join bullmq.job j on ${IS_NEXT_JOB}
order by s.queue, s.scheduler_id`,
}

export const removeScheduler: OldQuery<never> = {
  name: 'remove_bullmq_scheduler',
  text: `
with s as (
  delete from bullmq.scheduler where queue = $1::text and scheduler_id = $2::text
  returning queue, scheduler_id, next_run_ms
)
delete from bullmq.job j using s where ${IS_NEXT_JOB}`,
}
