-- The same as the statement enqueue_job. Statements on the application's connections are not prepared, but a function caches its plans.
create or replace function millrace.insert_plain_job(
  id text, kind text, queue text, payload json, priority smallint, options json, created_at timestamptz,
  due_at timestamptz, expires_at timestamptz, lease_ms bigint, hint text, may_defer boolean
) returns void
language plpgsql
as $body$
declare
  ignored text;
begin
  insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options)
  values (id, kind, queue, payload, priority, created_at, options);
  insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures)
  values (id, queue, kind, priority, due_at, expires_at, lease_ms, 0, 0);
  if hint is not null and pg_notification_queue_usage() < 0.5 then
    ignored := case when may_defer then millrace.send_hint(hint) else pg_notify('{{channel}}', hint) end;
  end if;
end
$body$;

comment on function millrace.insert_plain_job is
  'Internal. Enqueues one job without a dedup key, for clients whose calls in transactions are frequent.';
