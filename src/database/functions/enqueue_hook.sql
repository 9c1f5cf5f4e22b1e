-- Options that were written by hand must not fail the statement, which also ends other jobs.
create or replace function millrace.enqueue_hook() returns trigger
language plpgsql
set enable_seqscan = off
as $body$
declare
  now_ms constant bigint := floor(extract(epoch from new.finished_at) * 1000);
  entropy bytea;
  hook json;
  hook_priority smallint;
begin
  select millrace.readable(j.options) -> case new.state when 'dead' then 'whenDead' else 'whenCancelled' end
  into hook
  from millrace.jobs j
  where j.id = new.job_id and j.options is not null;
  if hook ->> 'kind' is null or hook ->> 'queue' is null then
    return new;
  end if;
  -- The label command cancels the jobs in a copy of another environment. A job that has ended already keeps its hook.
  if new.decided_by = 'millrace migrate label' or (select true from millrace.finished f where f.job_id = new.job_id) then
    return new;
  end if;

  -- A ULID: 48 bits of time, then 80 random bits.
  entropy := sha256(uuid_send(gen_random_uuid()));
  select string_agg(
    substr(
      '0123456789ABCDEFGHJKMNPQRSTVWXYZ',
      (case when n < 10 then now_ms >> (5 * (9 - n)) else get_byte(entropy, n) end & 31)::integer + 1,
      1
    ),
    '' order by n
  )
  into new.hook_id
  from generate_series(0, 25) n;
  hook_priority := coalesce(substring(hook ->> 'priority' from '^\d$')::smallint, 5);

  insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options)
  select
    new.hook_id, hook ->> 'kind', hook ->> 'queue',
    json_build_object(
      'id', j.id, 'kind', j.kind, 'input', j.payload,
      'reason', case new.state when 'dead' then coalesce(new.reason, 'failed') else 'cancelled' end, 'error', new.error
    ),
    hook_priority, new.finished_at, hook -> 'options'
  from millrace.jobs j
  where j.id = new.job_id;
  insert into millrace.ready (job_id, queue, kind, priority, due_at, lease_ms, run, failures)
  values (
    new.hook_id, hook ->> 'queue', hook ->> 'kind', hook_priority, new.finished_at,
    coalesce(substring(hook #>> '{options,leaseMs}' from '^\d{1,10}$')::bigint, 60000), 0, 0
  );
  if pg_notification_queue_usage() < 0.5 then
    perform millrace.notify_hint('due ' || now_ms || ' ' || (hook ->> 'queue'));
  end if;
  return new;
end
$body$;

comment on function millrace.enqueue_hook is 'Internal: enqueues the `whenDead` or `whenCancelled` job of a job that ends.';
