import { arrayOf } from '../old-tables.ts'
import type { OldQuery } from '../old-tables.ts'
import { BATCH_SIZE } from '../source.ts'
import type { Batch } from '../source.ts'

// A job that has failed permanently stays in the table.
const UNFINISHED = '(j.attempts < j.max_attempts or j.locked_at is not null)'

// A named queue is listed in full, even if only one of its tasks is selected.
export const listJobs: OldQuery<Batch> = {
  name: 'list_graphile_jobs',
  text: `
with unfinished as (
  select
    j.id, j.job_queue_id, t.is_selected,
    row_number() over (
      partition by j.job_queue_id order by greatest(j.run_at, now()), j.priority, j.run_at, j.id
    ) - 1 as ordinal
  from graphile_worker._private_jobs j
  join (
    select id, $1::text = '[]' or identifier = any (${arrayOf('$1')}) as is_selected
    from graphile_worker._private_tasks
  ) t on t.id = j.task_id
  where ${UNFINISHED} and (t.is_selected or j.job_queue_id is not null)
)
select coalesce(job_queue_id::text, '') as queue, json_agg(id::text order by ordinal)::text as ids
from unfinished
group by job_queue_id, case when job_queue_id is null then ordinal / ${BATCH_SIZE} end
having bool_or(is_selected)
order by min(ordinal), job_queue_id`,
}

// Without this lock a worker could pass the locked first job of the queue and take the second.
export const lockQueue: OldQuery<{ id: number }> = {
  name: 'lock_graphile_queue',
  text: `
select id from graphile_worker._private_job_queues
where id = $1::int and locked_at is null
for update skip locked`,
}

export const lockJobs: OldQuery<{ id: string }> = {
  name: 'lock_graphile_jobs',
  text: `
select id::text as id
from graphile_worker._private_jobs
where id = any (${arrayOf('$1', 'bigint')}) and locked_at is null
for update skip locked`,
}

export interface JobRow {
  readonly id: string
  readonly task: string
  readonly queue_name: string | null
  readonly payload: string
  readonly priority: number
  readonly attempts: number
  readonly max_attempts: number
  readonly key: string | null
  readonly run_at: number
  readonly created_at: number
  readonly is_locked: boolean
  readonly has_flags: boolean
}

export const readJobs: OldQuery<JobRow> = {
  name: 'read_graphile_jobs',
  text: `
select
  j.id::text as id,
  (select identifier from graphile_worker._private_tasks where id = j.task_id) as task,
  (select queue_name from graphile_worker._private_job_queues where id = j.job_queue_id) as queue_name,
  j.payload::text as payload, j.priority::int, j.attempts::int, j.max_attempts::int, j.key,
  (extract(epoch from j.run_at) * 1000)::float8 as run_at,
  (extract(epoch from j.created_at) * 1000)::float8 as created_at,
  j.locked_at is not null as is_locked,
  coalesce(j.flags <> '{}', false) as has_flags
from json_array_elements_text($1::text::json) with ordinality as x(id, ordinal)
cross join lateral (select * from graphile_worker._private_jobs where id = x.id::bigint limit 1) j
where ${UNFINISHED}
order by x.ordinal`,
}

export const removeJobs: OldQuery<never> = {
  name: 'remove_graphile_jobs',
  text: `delete from graphile_worker._private_jobs where id = any (${arrayOf('$1', 'bigint')})`,
}

// Workers keep the crontab in memory, but create a job only for a time after `last_execution`.
const STOPPED = `'9999-01-01 00:00:00+00'`

// A worker locks these rows in the order of its crontab, so locking them one by one could deadlock.
export const lockCronItems: OldQuery<never> = {
  name: 'lock_graphile_cron_items',
  text: 'lock table graphile_worker._private_known_crontabs in share row exclusive mode',
}

export const readCronItems: OldQuery<{ id: string; served_until: number; is_stopped: boolean }> = {
  name: 'read_graphile_cron_items',
  text: `
select
  identifier as id,
  (extract(epoch from coalesce(last_execution, known_since)) * 1000)::float8 as served_until,
  last_execution is not distinct from ${STOPPED} as is_stopped
from graphile_worker._private_known_crontabs
order by identifier`,
}

export const stopCronItem: OldQuery<never> = {
  name: 'stop_graphile_cron_item',
  text: `update graphile_worker._private_known_crontabs set last_execution = ${STOPPED} where identifier = $1::text`,
}
