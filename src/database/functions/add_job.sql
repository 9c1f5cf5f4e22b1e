-- Enqueues a job as its kind declares (ADR 48). Without retry.failures and retry.backoff, the job stores the default of
-- both, because an absent field means ten failures and one hour (ADR 79).
--
-- The payload is polymorphic, because an untyped literal or parameter would be ambiguous between overloads for json and jsonb.
-- The settings keep the plans that a session made on empty tables right for large ones (ADR 5). Text arguments are copied to
-- variables with collation "C" before they are compared, because they have the collation of the caller's columns.
create or replace function millrace.add_job(
  kind text,
  payload anycompatible default 'null'::json,
  queue text default null,
  due_at timestamptz default null,
  priority integer default null,
  group_name text default null,
  cost integer default null,
  failures integer default null,
  dedup_key text default null,
  dedup_scope text default null,
  on_duplicate text default null,
  dedup_due text default null,
  expires_at timestamptz default null,
  options jsonb default null,
  id text default null
) returns text
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  called_at constant timestamptz := clock_timestamp();
  job millrace.jobs;
  pending millrace.ready;
  declared jsonb;
  settings jsonb;
  passed jsonb := '{}';
  of_call record;
  omitted jsonb;
  missing record;
  mode jsonb;
  fields text;
  chosen_field text;
  key_fields text;
begin
  job.kind := kind;
  job.dedup_key := dedup_key;
  job.created_at := date_trunc('milliseconds', called_at);
  job.id := coalesce(id, millrace.new_job_id(called_at));
  pending.queue := queue;
  if payload is null then
    raise null_value_not_allowed using message = 'millrace: payload is NULL', hint = 'Pass the JSON value ''null'' for none.';
  elsif pg_typeof(payload) <> all ('{json,jsonb,text,varchar}'::regtype[]) then
    perform millrace.reject_argument('type of payload', pg_typeof(payload)::text, 'Pass json or jsonb, for example with to_json().');
  end if;
  job.payload := payload::json;

  select k.declaration, (
    select millrace.read_defaults(q.defaults) from millrace.queues q
    where q.queue = coalesce(pending.queue, k.declaration -> 'settings' ->> 'queue', 'default')
  )
  into declared, settings
  from millrace.kinds k
  where k.kind = job.kind;
  if not found then
    job.kind := millrace.checked_name('kind', job.kind);
    if queue is null then
      raise undefined_object using
        message = format('millrace: no worker has published the kind %L', kind),
        hint = 'Check the name with `millrace kinds`, or start a worker that handles it and is newer than 0.2.0. To enqueue without its options, pass queue.';
    end if;
    -- The call had to pass the queue, so it does not count as chosen.
    declared := '{"settings":{},"computed":["queue"],"merge":"replace"}';
    select millrace.read_defaults(q.defaults) into settings from millrace.queues q where q.queue = pending.queue;
  end if;
  if declared -> 'hasInput' = 'false' and json_typeof(job.payload) <> 'null' then
    perform millrace.reject_argument('payload', job.payload::text, format('Kind %L takes no input. Pass none, or declare an input in defineJob().', kind));
  end if;

  -- The options of the call win over those of the kind, and those over the defaults of the queue.
  settings := coalesce(settings, '{}') || (declared -> 'settings');
  if num_nonnulls(queue, group_name, cost, priority, failures, options) > 0 then
    if options is not null then
      if (case jsonb_typeof(options) when 'object' then options - '{retry,lease,timeout,expires,keep}'::text[] <> '{}' else true end) then
        perform millrace.reject_argument('options', options::text, 'Pass an object with retry, lease, timeout, expires or keep. Other options are arguments.');
      end if;
      passed := options;
    end if;
    if failures is not null then
      passed := jsonb_set(passed, '{retry}', coalesce(nullif(passed -> 'retry', 'null'), '{}') || jsonb_build_object('failures', failures));
    end if;
    passed := passed || jsonb_strip_nulls(jsonb_build_object('queue', queue, 'group', group_name, 'cost', cost, 'priority', priority));
    of_call := millrace.read_call(passed, declared -> 'computed');
    settings := settings || of_call.settings;
    chosen_field := of_call.chosen_field;
    -- `failures` does not replace a retry function, which may also limit crashes.
    if options -> 'retry' is null then
      passed := passed - 'retry';
    end if;
    if priority = 5 and declared #> '{settings,priority}' <> '5' then
      chosen_field := coalesce(rtrim(chosen_field, ']') || ',', '"chosen":[') || '"priority"]';
    end if;
  end if;
  if num_nonnulls(id, due_at, expires_at) > 0 then
    if job.id !~ '^[0-7][0-9A-HJKMNP-TV-Z]{25}$' then
      perform millrace.reject_argument('id', id, 'Pass a ULID: 26 characters, in upper case. Omit it to get a new one.');
    elsif due_at > '275760-09-13 00:00Z' then
      perform millrace.reject_argument('due_at', due_at::text, 'Pass a finite time that a JavaScript Date can hold.');
    elsif expires_at > '275760-09-13 00:00Z' or not isfinite(expires_at) then
      perform millrace.reject_argument('expires_at', expires_at::text, 'Pass a finite time that a JavaScript Date can hold.');
    elsif expires_at is not null then
      passed := passed || '{"expires":null}';
      pending.expires_at := date_trunc('milliseconds', expires_at);
    end if;
    pending.due_at := date_trunc('milliseconds', due_at);
  end if;

  omitted := (declared -> 'computed') - case when dedup_key is null then '' else 'dedup' end;
  while omitted <> '[]' loop
    if jsonb_exists(passed, omitted ->> 0) then
      omitted := omitted - 0;
      continue;
    end if;
    select string_agg(name, ', ') as names, string_agg(case
      when name = 'dedup' then 'dedup_key ('''' for no key)'
      when name = 'group' then 'group_name ('''' for no group)'
      when name in ('queue', 'cost', 'priority') then name
      when name = 'retry' then 'options => ''{"retry": ...}'' with all that the function returns (failures alone is not enough)'
      else format('options => ''{"%s": ...}'' (null for the default)', name)
    end, ', ') as arguments
    into missing
    from jsonb_array_elements_text(omitted) name
    where passed -> name is null;
    raise invalid_parameter_value using
      message = format('millrace: kind %L computes %s from its input, and the call passes no value', kind, missing.names),
      hint = format('SQL cannot call the function. Pass %s.', missing.arguments);
  end loop;

  job.dedup_key := coalesce(nullif(job.dedup_key, ''), declared #>> '{dedup,key}');
  if octet_length(job.dedup_key) > 1000 then
    perform millrace.reject_argument('dedup_key', dedup_key, 'Pass at most 1000 bytes.');
  end if;
  mode := jsonb_set(coalesce(declared #> '{dedup,mode}', '{"type":"pending","lacksScope":true}'), '{merge}', declared -> 'merge');
  if num_nonnulls(dedup_scope, on_duplicate, dedup_due) > 0 then
    if declared -> 'outbox' is not null then
      perform millrace.reject_argument('kind', kind, 'The messages of an outbox are never merged. Remove dedup_scope, on_duplicate and dedup_due.');
    elsif num_nonnulls(dedup_key, job.dedup_key) = 0 then
      perform millrace.reject_argument('dedup_key', null, 'The kind has no key either. Pass one, or remove dedup_scope, on_duplicate and dedup_due.');
    elsif mode ->> 'type' = 'throttle' then
      -- Scope record writes the same row of `throttles`, which must not throttle the kind for longer than its window.
      mode := jsonb_set(mode, '{throttleMs}', mode -> 'windowMs');
    end if;
    mode := millrace.read_dedup(mode, dedup_scope collate "C", on_duplicate, dedup_due);
  end if;
  if job.dedup_key is null then
    mode := null;
  elsif declared -> 'outbox' is not null then
    mode := declared -> 'outbox' || '{"type":"outbox"}';
    key_fields := '"key":' || to_json(job.dedup_key)::text;
  elsif mode ->> 'type' = 'debounce' then
    mode := mode || '{"merge":"replace"}';
    key_fields := '"isReplacing":true' || case when mode -> 'rerun' = 'true' then ',"isExclusive":true' else '' end;
  elsif mode ->> 'type' in ('pending', 'live') then
    if mode ->> 'merge' = 'replace' then
      key_fields := '"isReplacing":true';
      if due_at is not null and mode ->> 'due' is null then
        perform millrace.reject_argument('due_at', due_at::text,
          'A waiting job with the same key would get this payload, so name its due time. With dedup_due => ''earlier'' it keeps the earlier of the two times, and this payload may run before due_at. With dedup_due => ''new'' it moves to due_at, even if it is due now. To run both jobs, pass either value, and give them different keys.');
      end if;
    elsif mode ->> 'merge' = 'function' then
      raise feature_not_supported using
        message = format('millrace: kind %L has a merge function, which SQL cannot call', kind),
        hint = 'Enqueue it from TypeScript, or pass on_duplicate => ''independent'' to run both jobs. ''replace'' and ''keep'' drop one input.';
    end if;
    if mode ->> 'type' = 'live' then
      key_fields := concat_ws(',', key_fields, '"isExclusive":true');
    end if;
  end if;
  if mode -> 'lacksScope' = 'true' and dedup_scope is null and mode ->> 'merge' <> 'independent' then
    if declared -> 'isWorkflow' = 'true' and mode ->> 'type' = 'debounce' then
      perform millrace.reject_argument('dedup_scope', null, format(
        'Kind %L is a workflow, so its key needs a scope. Name one beside debounce in defineJob(): ''live'' with rerun to wait for the earlier workflow of the key, or ''pending'' to start a second one.', kind
      ));
    elsif declared -> 'isWorkflow' = 'true' then
      perform millrace.reject_argument('dedup_scope', null, format(
        'Kind %L is a workflow, so its key needs a scope. Name one in defineJob(), or pass ''record'' with keep.completed for work that must happen once, ''live'' to ignore a call while the workflow is open, or ''pending'' to start a second one.', kind
      ));
    end if;
    key_fields := concat_ws(',', '"lacksScope":true', key_fields);
  end if;

  -- A key with scope record ends with its record, so the kind or the call must say when (ADR 88). A worker of 0.8.0 may have
  -- published that scope without keep. Its callers cannot correct the kind, so their jobs get the defaults.
  if dedup_scope = 'record' or declared #>> '{dedup,mode,type}' = 'record' then
    if declared #> '{settings,keepCompleted}' is not null or passed #>> '{keep,completed}' is not null then
      -- The states that both leave out last at least as long. A JSON null means forever.
      if declared #> '{settings,keepCancelled}' is null and passed #>> '{keep,cancelled}' is null and (
        settings -> 'keepCompleted' = 'null' or nullif(coalesce(settings -> 'keepCancelled', '604800000'), 'null') < settings -> 'keepCompleted'
      ) then
        settings := jsonb_set(settings, '{keepCancelled}', settings -> 'keepCompleted');
      end if;
      if declared #> '{settings,keepDead}' is null and passed #>> '{keep,dead}' is null and (
        settings -> 'keepCompleted' = 'null' or nullif(coalesce(settings -> 'keepDead', '2592000000'), 'null') < settings -> 'keepCompleted'
      ) then
        settings := jsonb_set(settings, '{keepDead}', settings -> 'keepCompleted');
      end if;
    elsif mode ->> 'type' = 'record'
      and (declared #>> '{dedup,mode,type}' is distinct from 'record' or jsonb_exists(declared -> 'computed', 'keep'))
    then
      perform millrace.reject_argument('keep.completed', null,
        'A key with scope record ends when the record of its job is deleted. How late can a duplicate come? Name that period in defineJob(), or pass options => ''{"keep": {"completed": "90d"}}'', or "forever".');
    end if;
  end if;

  -- A `dedup` that 0.7.0 has published has no acrossGroups, and applies across groups.
  if settings -> 'group' is not null and mode ->> 'type' <> 'outbox' and (declared -> 'dedup' is null or mode -> 'acrossGroups' = 'false') then
    key_fields := concat_ws(',', '"isWithinGroup":true', key_fields);
  end if;

  if settings - '{queue,group,priority}'::text[] <> '{}' or declared -> 'outbox' -> 'halts' = 'true' then
    fields := millrace.policy_fields(settings || coalesce(declared -> 'outbox', '{}'));
    if expires_at is null and settings ->> 'expiresAfterMs' is not null then
      if greatest(
        extract(epoch from pending.due_at - job.created_at) * 1000,
        case when mode ->> 'type' = 'debounce' then least((mode ->> 'windowMs')::numeric, (mode ->> 'atMostMs')::numeric) end
      ) >= (settings ->> 'expiresAfterMs')::numeric then
        perform millrace.reject_argument('expires', (settings ->> 'expiresAfterMs') || 'ms',
          'It counts from this call and ends before the job is due, so the job would never run. Raise expires in options, the kind or the defaults of the queue, pass expires_at, or make the job due earlier.');
      end if;
      mode := mode || '{"hasRelativeExpiry":true}';
    end if;
    pending.expires_at := coalesce(
      pending.expires_at,
      to_timestamp((settings ->> 'expiresAt')::float8 / 1000),
      job.created_at + (settings ->> 'expiresAfterMs')::float8 * interval '1 millisecond'
    );
  else
    -- What policy_fields would return, without the cost of the call.
    fields := '"failures":50,"backoff":{"capMs":600000}';
  end if;
  if declared -> 'hooks' <> '[]' then
    fields := concat_ws(',', fields, millrace.hook_fields(declared));
  end if;
  job.options := nullif('{' || concat_ws(',', fields, chosen_field, key_fields) || '}', '{}')::json;
  pending.queue := coalesce(settings ->> 'queue', 'default');
  if settings -> 'group' is not null then
    if strpos(pending.queue, E'\x1F') > 0 then
      perform millrace.reject_argument('queue', pending.queue, 'A queue with groups cannot contain U+001F. Rename it.');
    end if;
    pending.queue := pending.queue || E'\x1F' || (settings ->> 'group');
  end if;
  pending.priority := coalesce(settings -> 'priority', '5')::smallint;
  pending.lease_ms := coalesce(settings -> 'leaseMs', '60000')::bigint;
  pending.sibling := '';
  return millrace.write_job(job, pending, mode, id is not null);
end
$body$;

comment on function millrace.add_job is
  'Enqueues a job with the options of its kind and queue. See [SQL functions](sql-functions.md#add_job).';
