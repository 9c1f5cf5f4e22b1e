import { arrayOf } from '../old-tables.ts'
import type { OldQuery } from '../old-tables.ts'
import { BATCH_SIZE } from '../source.ts'
import type { Batch } from '../source.ts'

// The columns differ from release to release, so rows are read as JSON.

export const readVersion: OldQuery<{ version: number }> = {
  name: 'read_pg_boss_version',
  text: 'select version::int as version from pgboss.version',
}

export const readQueues: OldQuery<{ columns: string }> = {
  name: 'read_pg_boss_queues',
  text: 'select to_jsonb(q)::text as columns from pgboss.queue q',
}

// Of pg-boss's own jobs only those count that are about to create the job of a schedule.
const SELECTED = `(name = '__pgboss__send-it' or not starts_with(name, '__pgboss__'))
    and ($1::text = '[]' or name = any (${arrayOf('$1')}))`

// Jobs of a key that must not run at once are one batch. A failed job of a strict queue holds back
// the others of its key, so it is listed with them.
export const listJobs: OldQuery<Batch> = {
  name: 'list_pg_boss_jobs',
  text: `
with unfinished as (
  select
    name, id,
    case
      when policy in ('singleton', 'key_strict_fifo')
        or (policy = 'stately' and count(*) over (partition by name, coalesce(singleton_key, '')) > 1)
      then coalesce(singleton_key, '')
    end as line,
    row_number() over (
      partition by name
      order by
        (policy = 'key_strict_fifo' and state > 'created') desc,
        case when policy in ('singleton', 'key_strict_fifo') then greatest(start_after, now()) end,
        case when policy = 'singleton' then priority end desc,
        created_on, id
    ) - 1 as ordinal
  from pgboss.job
  where (state <= 'active' or (state = 'failed' and policy = 'key_strict_fifo'))
    and ${SELECTED}
)
select name as queue, json_agg(id order by ordinal)::text as ids
from unfinished
group by name, line, case when line is null then ordinal / ${BATCH_SIZE} end
order by name, min(ordinal)`,
}

export const listJobsOfRelease9: OldQuery<Batch> = {
  name: 'list_pg_boss_9_jobs',
  text: `
with unfinished as (
  select name, id, row_number() over (partition by name order by createdon, id) - 1 as ordinal
  from pgboss.job
  where state <= 'active'
    and ${SELECTED}
)
select name as queue, json_agg(id order by ordinal)::text as ids
from unfinished
group by name, ordinal / ${BATCH_SIZE}
order by name, min(ordinal)`,
}

// Each job is looked up by itself. With `= any`, old statistics may make the planner read the whole queue.
export const lockJobs: OldQuery<{ id: string }> = {
  name: 'lock_pg_boss_jobs',
  text: `
select j.id::text as id
from json_array_elements_text($2::text::json) as x(id)
cross join lateral (
  select id from pgboss.job
  where name = $1::text and id = x.id::uuid and (state < 'active') is true
  for update skip locked
) j`,
}

export interface JobRow {
  readonly columns: string
  readonly payload: string
  readonly timeout_seconds: number | null
}

export const readJobs: OldQuery<JobRow> = {
  name: 'read_pg_boss_jobs',
  text: `
select
  r.columns::text as columns, r.payload,
  extract(epoch from coalesce(
    r.columns ->> 'expire_seconds', r.columns ->> 'expire_in', r.columns ->> 'expirein'
  )::interval)::float8 as timeout_seconds
from json_array_elements_text($2::text::json) with ordinality as x(id, ordinal)
cross join lateral (
  select j.state, to_jsonb(j) - 'data' - 'output' - 'source_output' as columns, coalesce(j.data::text, 'null') as payload
  from pgboss.job j
  where j.name = $1::text and j.id = x.id::uuid
  limit 1
) r
where r.state <= 'active' or (r.state = 'failed' and r.columns ->> 'policy' = 'key_strict_fifo')
order by x.ordinal`,
}

export const removeJobs: OldQuery<never> = {
  name: 'remove_pg_boss_jobs',
  text: `delete from pgboss.job where name = $1::text and id = any (${arrayOf('$2', 'uuid')})`,
}

// pg-boss updates this row before it polls its schedules, so the lock delays its next poll.
export const lockCron: OldQuery<{ is_recent: boolean | null }> = {
  name: 'lock_pg_boss_cron',
  text: `
select cron_on > clock_timestamp() - interval '10 seconds' as is_recent
from pgboss.version
where exists (select from pgboss.schedule)
for update`,
}

export const lockSchedules: OldQuery<never> = {
  name: 'lock_pg_boss_schedules',
  text: 'select from pgboss.schedule for update',
}

export interface ScheduleRow {
  readonly columns: string
  readonly payload: string
  readonly served_until: number
}

// pg-boss has served all times up to its last poll. It compares them with a clock of its own, so
// for times close to that poll the jobs that it created decide. Release 12.40 records `sent_on`.
export const readSchedules: OldQuery<ScheduleRow> = {
  name: 'read_pg_boss_schedules',
  text: `
with sent as materialized (
  select
    j.data ->> 'name' as name, j.data ->> 'key' as key, r ->> 'singleton_key' as singleton_key,
    max(coalesce(r ->> 'created_on', r ->> 'createdon')::timestamptz) as at
  from pgboss.job j, to_jsonb(j) r
  where j.name = '__pgboss__send-it'
  group by 1, 2, 3
)
select
  (r - 'data')::text as columns,
  coalesce(s.data::text, 'null') as payload,
  (extract(epoch from greatest(
    s.created_on,
    coalesce((r ->> 'sent_on')::timestamptz, (select cron_on - interval '2 seconds' from pgboss.version)),
    (
      select max(sent.at) from sent
      where sent.name = s.name
        and coalesce(sent.key = r ->> 'key', sent.singleton_key = s.name || '__' || (r ->> 'key'), true)
    )
  )) * 1000)::float8 as served_until
from pgboss.schedule s, to_jsonb(s) r
order by s.name, r ->> 'key'`,
}

export const removeSchedule: OldQuery<never> = {
  name: 'remove_pg_boss_schedule',
  text: `delete from pgboss.schedule s where name = $1::text and coalesce(to_jsonb(s) ->> 'key', '') = $2::text`,
}

export const readSubscriptions: OldQuery<{ event: string }> = {
  name: 'read_pg_boss_subscriptions',
  text: 'select distinct event from pgboss.subscription order by event',
}
