import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { hintsOf } from '../enqueue/enqueue-statements.ts'
import type { ThrottleRow } from './key-statements.ts'
import { INSERT_KEYED_BODY, KEYED, insertKeyedReady } from './insert-statements.ts'
import type { KeyedInsertParams } from './insert-statements.ts'

// For different keys with scope `record`, after `lock_keys`. It inserts the jobs whose keys have no row in `jobs`,
// and returns the newest job of each other key. That row stays while a job moves between the other tables, so claims
// and settlements do not matter. A repeated id returns its own job. The range on the key leaves `jobs_key` as the only
// index with this order: with `=`, the planner may walk the primary key.
//
// Under REPEATABLE READ the snapshot may be older than the lock, and miss a job. So each new job also writes the row
// of its key in `throttles`. An upsert that conflicts with a row which its snapshot cannot see fails with a
// serialization error.
//
// A call with scope `pending` takes no lock. If it has just inserted the key, no id is returned,
// and the next attempt finds its job.
export const insertUnlessRecorded: Statement<KeyedInsertParams, ThrottleRow> = statement(
  'place_unless_recorded',
  `
with ${KEYED},
found as materialized (
  select x.id, coalesce(own.id, newest.id) as job_id, own.created_at
  from x
  left join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) own on true
  left join lateral (
    select j.id
    from millrace.jobs j
    where j.kind = x.kind and j.dedup_key between x.dedup_key and x.dedup_key
    order by j.dedup_key desc, j.id desc
    limit 1
  ) newest on true
),
queued as (
  ${insertKeyedReady("''")}
  from x
  where x.id in (select id from found where job_id is null)
  order by x.kind collate "C", x.dedup_key collate "C"
  on conflict (kind, dedup_key, sibling) where dedup_key is not null do nothing
  returning job_id, queue, due_at
),
body as (
  ${INSERT_KEYED_BODY}
  where x.id in (select job_id from queued)
  returning id
),
marked as (
  insert into millrace.throttles (kind, dedup_key, until, job_id)
  select kind, dedup_key, $asked_at::text::timestamptz + coalesce(window_ms * interval '1 millisecond', interval '1 hour'), id
  from x
  where id in (select id from body)
  order by kind collate "C", dedup_key collate "C"
  on conflict (kind, dedup_key) do update set until = excluded.until, job_id = excluded.job_id
),
${hintsOf('queued')}
select
  found.id as asked,
  coalesce(body.id, found.job_id) as job_id,
  body.id is not null as is_new,
  (extract(epoch from found.created_at) * 1000)::float8 as created_at
from found
left join body on body.id = found.id
where (select sent from hints) is not null`,
)
