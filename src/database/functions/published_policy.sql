-- `enqueue` and `enqueue_in_group` apply the retry, timeout, lease and hooks of a published kind, so that an at-most-once
-- job is not repeated. Its other options would move, merge or drop the jobs of existing triggers (ADR 48).
-- Security definer: a role that may only insert jobs cannot read kinds and queues, and must get the same options.
create or replace function millrace.published_policy(of_kind text, of_queue text, out options json, out lease_ms bigint)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set enable_seqscan = off
as $body$
declare
  declared jsonb;
  settings jsonb;
  computed text;
  fields text;
begin
  select
    (select k.declaration from millrace.kinds k where k.kind = of_kind collate "C"),
    (select millrace.read_defaults(q.defaults) from millrace.queues q where q.queue = of_queue collate "C")
  into declared, settings;

  if jsonb_exists_any(declared -> 'computed', '{retry,timeout,lease}') then
    select string_agg(name, ', ') into computed
    from unnest('{retry,timeout,lease}'::text[]) name
    where jsonb_exists(declared -> 'computed', name);
    raise invalid_parameter_value using
      message = format('millrace: kind %L computes %s from its input, and SQL cannot call the function', of_kind, computed),
      hint = 'Call add_job and pass each value in its argument options, or declare a constant in defineJob().';
  end if;

  -- As in add_job, the options of the kind win over the defaults of the queue. But the caller has chosen this queue, so
  -- if it is at most once, the kind cannot raise its limits.
  settings := coalesce(settings, '{}') || coalesce(declared -> 'settings', '{}') || case
    when settings -> 'crashes' = '1' then jsonb_strip_nulls(jsonb_build_object(
      'crashes', 1, 'failures', least(settings -> 'failures', declared #> '{settings,failures}')
    ))
    else '{}'
  end;
  lease_ms := coalesce(settings -> 'leaseMs', '60000')::bigint;
  if settings <> '{}' or declared -> 'outbox' -> 'halts' = 'true' then
    fields := millrace.policy_fields(
      (settings - '{cost,keepCompleted,keepCancelled,keepDead}'::text[]) || coalesce(declared -> 'outbox', '{}')
    );
  else
    -- What policy_fields would return, without the cost of the call.
    fields := '"failures":50,"backoff":{"capMs":600000}';
  end if;
  if declared -> 'hooks' <> '[]' then
    fields := concat_ws(',', fields, millrace.hook_fields(declared));
  end if;
  options := ('{' || fields || '}')::json;
end
$body$;

-- Roles that may call `enqueue` must not need a new grant. The function writes nothing, and returns no data of any job.
grant execute on function millrace.published_policy to public;

comment on function millrace.published_policy is
  'Internal. The stored options and the lease of a job from `enqueue` or `enqueue_in_group`.';
