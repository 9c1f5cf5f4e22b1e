-- For different keys with `throttle`. The call that writes the row of the window also inserts the job; the
-- others get the id of that job. The row outlives the job. But if the job died, expired, was
-- cancelled or is to be cancelled, its work was not done, and the next call takes the window.
--
-- `held` sees the window as it was before this statement. If that one is over or void and another
-- call has just taken a new one, no id is returned, and the next attempt sees the new window. A
-- repeated id takes no window and returns its own job. Windows are compared with the time of the
-- call, not with the current time: so the second of two jobs in one call never finds the window of
-- the first over. `is true` keeps the planner from the index on `until`, which cannot find a key. The
-- waiting job is found by its key, because a plan from when `ready` was empty may search an id in any index.
create or replace function millrace.insert_throttled(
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
own as materialized (
  select j.id, j.created_at
  from x
  cross join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) j
),
held as materialized (
  select
    x.id, t.job_id,
    coalesce(
      (select f.state <> 'completed' from millrace.finished f where f.job_id = t.job_id),
      (select l.cancel_requested_at is not null from millrace.leases l where l.job_id = t.job_id),
      (
        select r.expires_at <= p_now
        from millrace.ready r
        where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling in ('', t.job_id) and (r.job_id = t.job_id) is true
      ),
      false
    ) as is_void
  from x
  cross join lateral (
    select t.job_id
    from millrace.throttles t
    where t.kind = x.kind and t.dedup_key = x.dedup_key and (t.until > p_asked_at) is true
    limit 1
  ) t
),
won as (
  insert into millrace.throttles as t (kind, dedup_key, until, job_id)
  select x.kind, x.dedup_key, p_asked_at + x.window_ms * interval '1 millisecond', x.id
  from x
  where x.id not in (select id from own)
  order by x.kind collate "C", x.dedup_key collate "C"
  on conflict (kind, dedup_key) do update
    set until = excluded.until, job_id = excluded.job_id
    where t.until <= p_asked_at or t.job_id in (select job_id from held where is_void)
  returning t.job_id
),
body as (
  insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key)
  select x.id, x.kind, x.queue, x.payload::json, x.priority, p_asked_at, x.options::json, x.dedup_key
  from x
  where x.id in (select job_id from won)
  returning id
),
queued as (
  insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
  select
    x.id, x.queue, x.kind, x.priority,
    greatest(p_now, x.due_at, p_asked_at + x.delay_ms * interval '1 millisecond'),
    coalesce(x.expires_at, p_asked_at + x.expires_after_ms * interval '1 millisecond'),
    x.lease_ms, 0, 0, null, x.dedup_key, x.id
  from x
  where x.id in (select id from body)
  returning queue, due_at
),
hints as (
  select count(millrace.announce_for_client(h.queue, h.due_at, null, p_may_defer, p_hint_until)) as sent
  from (select queue, min(due_at) as due_at from queued group by queue) h
)
select
  x.id as asked,
  coalesce(body.id, own.id, held.job_id) as job_id,
  body.id is not null as is_new,
  (extract(epoch from own.created_at) * 1000)::float8 as created_at
from x
left join body on body.id = x.id
left join own on own.id = x.id
left join held on held.id = x.id and not held.is_void
where (select sent from hints) is not null;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.insert_throttled to public;

comment on function millrace.insert_throttled is 'Internal. Inserts the jobs whose dedup keys have no throttle window.';
