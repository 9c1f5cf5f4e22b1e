-- For different keys with scope `record`, after `lock_keys`. It inserts the jobs whose keys have no row in `jobs`,
-- and returns the newest job of each other key. That row stays while a job moves between the other tables, so claims
-- and settlements do not matter. A repeated id returns its own job. The range on the key leaves `jobs_key` as the only
-- index with this order: with `=`, the planner may walk the primary key. Only a drain of the test kit sets `isKeyFree` (ADR 88).
--
-- Under REPEATABLE READ the snapshot may be older than the lock, and miss a job. So each new job also writes the row
-- of its key in `throttles`. An upsert that conflicts with a row which its snapshot cannot see fails with a
-- serialization error.
--
-- A call with scope `pending` takes no lock. If it has just inserted the key, no id is returned,
-- and the next attempt finds its job.
create or replace function millrace.insert_unless_recorded(
  p_asks json, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz
) returns table (asked text, job_id text, is_new boolean, created_at float8)
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
#variable_conflict use_column
begin
return query
with x as materialized (
  select *
  from json_to_recordset(p_asks) as a(dedup_key text, window_ms float8,
    id text, kind text, queue text, payload text, priority smallint, options text, lease_ms bigint,
    delay_ms float8, due_at timestamptz, expires_after_ms float8, expires_at timestamptz
  )
),
found as materialized (
  select x.id, coalesce(own.id, newest.id) as job_id, own.created_at
  from x
  left join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) own on true
  left join lateral (
    select j.id
    from millrace.jobs j
    where j.kind = x.kind and j.dedup_key between x.dedup_key and x.dedup_key
      and (j.options::text like '%"isKeyFree":%') is not true
    order by j.dedup_key desc, j.id desc
    limit 1
  ) newest on true
),
queued as (
  insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
  select
    x.id, x.queue, x.kind, x.priority,
    greatest(p_now, x.due_at, p_asked_at + x.delay_ms * interval '1 millisecond'),
    coalesce(x.expires_at, p_asked_at + x.expires_after_ms * interval '1 millisecond'),
    x.lease_ms, 0, 0, null, x.dedup_key, ''
  from x
  where x.id in (select id from found where job_id is null)
  order by x.kind collate "C", x.dedup_key collate "C"
  on conflict (kind, dedup_key, sibling) where dedup_key is not null do nothing
  returning job_id, queue, due_at
),
body as (
  insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key)
  select x.id, x.kind, x.queue, x.payload::json, x.priority, p_asked_at, x.options::json, x.dedup_key
  from x
  where x.id in (select job_id from queued)
  returning id
),
marked as (
  insert into millrace.throttles (kind, dedup_key, until, job_id)
  select kind, dedup_key, p_asked_at + coalesce(window_ms * interval '1 millisecond', interval '1 hour'), id
  from x
  where id in (select id from body)
  order by kind collate "C", dedup_key collate "C"
  on conflict (kind, dedup_key) do update set until = excluded.until, job_id = excluded.job_id
),
hints as (
  select count(millrace.announce_for_client(h.queue, h.due_at, null, p_may_defer, p_hint_until)) as sent
  from (select queue, min(due_at) as due_at from queued group by queue) h
)
select
  found.id as asked,
  coalesce(body.id, found.job_id) as job_id,
  body.id is not null as is_new,
  (extract(epoch from found.created_at) * 1000)::float8 as created_at
from found
left join body on body.id = found.id
where (select sent from hints) is not null;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.insert_unless_recorded to public;

comment on function millrace.insert_unless_recorded is 'Internal. Inserts the jobs whose dedup keys no job has.';
