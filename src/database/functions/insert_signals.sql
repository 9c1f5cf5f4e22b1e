-- The order by id, and a column that no index has, keep the plan on the primary keys.
--
-- Statements on the application's connections are not prepared, and this one takes longer to plan than to run. A function
-- caches its plan. The settings keep a plan that was made for empty tables on the indexes.
create or replace function millrace.insert_signals(
  p_ids text[], p_is_filtered boolean, p_kind text, p_key text, p_wakes boolean, p_name text,
  p_now timestamptz, p_value json, p_may_defer boolean, p_hint_until timestamptz
) returns table (matched integer, applied integer, stored integer)
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
begin
  -- See send_signal. A statement of its own, so that the next one sees a completion that held the lock.
  perform pg_advisory_xact_lock_shared(millrace.signal_lock_id(p_kind, id)) from unnest(p_ids) id;
  return query
  with live as materialized (
    select w.job_id
    from unnest(p_ids) x (id)
    cross join lateral (select r.job_id from millrace.ready r, (values (1), (2)) twice where r.job_id = any (array[x.id]) and r.job_id between x.id and x.id order by r.job_id limit 1) w
    union all
    (select job_id from millrace.leases where job_id = any (p_ids) order by job_id)
  ),
  found as materialized (
    select
      j.id, j.id in (select job_id from live) as is_live,
      case when j.id not in (select job_id from live) then (
        select
          (f.state = 'dead' or f.state = 'cancelled' and (select true from millrace.children c where c.child_id = j.id))
          and not (p_is_filtered and (
            select true from millrace.jobs n
            where n.kind = j.kind and n.dedup_key = j.dedup_key and n.id > j.id
            order by n.id
            limit 1
          ) is true)
        from millrace.finished f
        where f.job_id = j.id
        order by f.job_id
        limit 1
      ) end is true as is_retriable
    from millrace.jobs j
    where j.id = any (p_ids) and j.kind = p_kind
  ),
  receivers as materialized (
    select f.id
    from found f
    where (f.is_live or f.is_retriable) and (
      select true from millrace.signals s where s.job_id = f.id and s.key = p_key order by s.key limit 1
    ) is null
  ),
  suspended as materialized (
    select r.ctid as tid
    from millrace.ready r
    where p_wakes and r.ctid = any (array(
      select (select w.ctid from millrace.ready w, (values (1), (2)) twice where w.job_id = any (array[id]) and w.job_id between id and id order by w.job_id limit 1)
      from receivers where not ((
        select t.outcome <> 'waiting' and (t.type = 'signal' and t.accepts is null and (
          select true from millrace.steps o where o.job_id = t.job_id and o.outcome = 'waiting' and o.accepts is not null limit 1
        ) is null)
        from millrace.steps t
        where t.job_id = receivers.id and t.name = p_name
      ) is true)
    )) and (r.reason = 'suspend' or r.reason = 'retry' and (r.due_at < 'infinity') is true and (
        select bool_or(w.type = 'step' and w.until is not null) and bool_or(w.type <> 'step')
        from millrace.steps w
        where w.job_id = r.job_id and w.outcome = 'waiting'
      )) is true
    for update skip locked
  ),
  woken as (
    update millrace.ready
    set reason = null, due_at = least(due_at, p_now)
    where ctid = any (array(select tid from suspended))
    returning job_id, queue, due_at
  ),
  stored as (
    insert into millrace.signals (job_id, name, sent_at, is_of_child, is_new, value, key)
    select id, p_name, p_now, false, id not in (select job_id from woken), p_value, p_key
    from receivers
    order by id
    on conflict (job_id, key) where key is not null do nothing
    returning is_new
  ),
  hints as (
    select count(case when p_may_defer then millrace.send_hint(h.hint) else pg_notify('{{channel}}', h.hint) end) as sent
    from (
      select 'due ' || floor(extract(epoch from min(due_at)) * 1000)::bigint || ' ' || queue as hint
      from woken
      where due_at <= p_hint_until
      group by queue
    ) h
    where (select pg_notification_queue_usage() < 0.5)
  ),
  announced as (
    select count(case when p_may_defer then millrace.send_hint('signals') else pg_notify('{{channel}}', 'signals') end) as sent
    where (select true from stored where is_new limit 1)
      and p_hint_until > '-infinity' and (select pg_notification_queue_usage() < 0.5)
  )
  select
    (select count(*) from found where is_live or not p_is_filtered)::int4 as matched,
    (select count(*) from found where is_live)::int4 as applied,
    (select count(*) from found where is_retriable)::int4 as stored
  where (select sent from hints) + (select sent from announced) is not null;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.insert_signals to public;

comment on function millrace.insert_signals is 'Internal. Stores a signal for jobs, and optionally wakes them.';
