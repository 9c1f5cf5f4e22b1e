-- It locks no row of the key, so senders do not wait for each other.
--
-- Statements on the application's connections are not prepared, and this one takes longer to plan than to run. A function
-- caches its plan. The settings keep a plan that was made for empty tables on the indexes.
create or replace function millrace.insert_messages(
  p_messages json, p_now timestamptz, p_may_defer boolean, p_hint_until timestamptz
) returns setof text
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  ignored text;
begin
  return query
  with x as materialized (
    select *
    from json_to_recordset(p_messages) as a(nth int, key text, halts boolean,
      id text, kind text, queue text, payload text, priority smallint, options text, lease_ms bigint,
      delay_ms float8, due_at timestamptz, expires_after_ms float8, expires_at timestamptz
    )
  ),
  body as (
    insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key)
    select id, kind, queue, payload::json, priority, p_now, options::json, key
    from x
    order by id
    on conflict (id) do nothing
    returning id
  ),
  queued as (
    insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
    select
      x.id, x.queue, x.kind, x.priority, 'infinity',
      coalesce(x.expires_at, p_now + x.expires_after_ms * interval '1 millisecond'),
      x.lease_ms, 0, 0, 'line', x.key, x.id
    from body
    join x on x.id = body.id
  ),
  arrived as (
    insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts)
    select
      x.id, x.kind, x.key,
      p_now + coalesce(x.delay_ms, 0) * interval '1 millisecond',
      x.halts
    from body
    join x on x.id = body.id
    order by x.nth
  )
  select id from body;
  if found and p_hint_until > '-infinity' and pg_notification_queue_usage() < 0.5 then
    ignored := case when p_may_defer then millrace.send_hint('outbox') else pg_notify('{{channel}}', 'outbox') end;
  end if;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.insert_messages to public;

comment on function millrace.insert_messages is
  'Internal. Writes outbox messages that have a key, and returns the ids of the new ones.';
