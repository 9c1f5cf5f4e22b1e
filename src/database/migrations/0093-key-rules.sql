-- compatible-from: 86
--
-- The rules for keys: a scope for workflows, no key across groups, `due` with a time, and no id of another kind.

-- Security definer: a role that calls `enqueue` may read only the ids of jobs. So the error does not name the other kind.
create or replace function millrace.check_id_kind(asked_id text, found_id text, asked_kind text) returns void
language plpgsql stable security definer
set search_path = pg_catalog, pg_temp
set enable_seqscan = off
as $body$
begin
  if (select j.kind from millrace.jobs j where j.id = found_id) <> asked_kind then
    perform millrace.reject_argument('id', asked_id,
      'A job of another kind was enqueued with this id. Give each job its own id, or pass the value to add_job as dedup_key with dedup_scope => ''record'', because each kind has its own keys.');
  end if;
end
$body$;

comment on function millrace.check_id_kind is 'Internal. Raises an error if a repeated id belongs to a job of another kind.';

grant execute on function millrace.check_id_kind to public;

create or replace function millrace.enqueue(
  kind text,
  payload json default 'null',
  queue text default 'default',
  priority integer default 5,
  due_at timestamptz default null,
  id text default null
) returns text
language plpgsql
as $body$
declare
  now_ms constant timestamptz := date_trunc('milliseconds', clock_timestamp());
  due constant timestamptz := greatest(now_ms, date_trunc('milliseconds', due_at));
  alphabet constant text := '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
  entropy constant text := replace(gen_random_uuid()::text, '-', '');
  parts bigint[];
  made text := '';
  policy record;
begin
  if coalesce(btrim(kind, E' \t\n\r\f\v'), '') = '' or octet_length(kind) > 200 or starts_with(kind, 'millrace.') then
    raise exception 'millrace: % cannot be a kind: 1 to 200 bytes, not only white space, not beginning with "millrace."', quote_nullable(kind)
      using errcode = '22023';
  end if;
  if coalesce(btrim(queue, E' \t\n\r\f\v'), '') = '' or octet_length(queue) > 200 or starts_with(queue, 'millrace.') then
    raise exception 'millrace: % cannot be a queue: 1 to 200 bytes, not only white space, not beginning with "millrace."', quote_nullable(queue)
      using errcode = '22023';
  end if;
  if priority is null or priority not between 0 and 9 then
    raise exception 'millrace: priority % is not between 0 and 9; 0 comes first', priority using errcode = '22023';
  end if;
  if payload is null then
    raise exception 'millrace: payload is NULL; pass the json value null for none' using errcode = '22004';
  end if;
  if id is null then
    -- A ULID: 48 bits of time, then 80 random bits. The first and the last 40 bits of a version 4 UUID
    -- are random, its version and variant lie between.
    parts := array[
      floor(extract(epoch from now_ms) * 1000)::bigint,
      ('x' || lpad(substr(entropy, 1, 10), 16, '0'))::bit(64)::bigint,
      ('x' || lpad(substr(entropy, 23, 10), 16, '0'))::bit(64)::bigint
    ];
    for part in 1 .. 3 loop
      for digit in reverse case part when 1 then 9 else 7 end .. 0 loop
        made := made || substr(alphabet, ((parts[part] >> (5 * digit)) & 31)::integer + 1, 1);
      end loop;
    end loop;
  elsif id !~ '^[0-7][0-9A-HJKMNP-TV-Z]{25}$' then
    raise exception 'millrace: % is not a ULID in canonical text; leave id out to have one made', quote_nullable(id) using errcode = '22023';
  else
    made := id;
  end if;

  policy := millrace.published_policy(kind, queue);

  insert into millrace.jobs as j (id, kind, queue, payload, priority, created_at, options)
  values (made, kind, queue, payload, priority, now_ms, policy.options)
  on conflict on constraint {{jobs_pkey}} do nothing;
  if found then
    insert into millrace.ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
    values (made, queue, kind, due, policy.lease_ms, 0, 0, priority);
    if due <= now_ms + interval '30 seconds' and pg_notification_queue_usage() < 0.5 then
      perform millrace.notify_hint('due ' || floor(extract(epoch from due) * 1000)::bigint || ' ' || queue);
    end if;
  else
    perform millrace.check_id_kind(made, made, kind);
  end if;
  return made;
end
$body$;

create or replace function millrace.enqueue_in_group(
  group_name text,
  kind text,
  payload json default 'null',
  queue text default 'default',
  priority integer default 5,
  due_at timestamptz default null,
  id text default null
) returns text
language plpgsql
as $body$
declare
  now_ms constant timestamptz := date_trunc('milliseconds', clock_timestamp());
  due constant timestamptz := greatest(now_ms, date_trunc('milliseconds', due_at));
  alphabet constant text := '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
  entropy constant text := replace(gen_random_uuid()::text, '-', '');
  parts bigint[];
  stored constant text := queue || coalesce(E'\x1F' || group_name, '');
  made text := '';
  policy record;
begin
  if coalesce(btrim(kind, E' \t\n\r\f\v'), '') = '' or octet_length(kind) > 200 or starts_with(kind, 'millrace.') then
    raise exception 'millrace: % cannot be a kind: 1 to 200 bytes, not only white space, not beginning with "millrace."', quote_nullable(kind)
      using errcode = '22023';
  end if;
  if coalesce(btrim(queue, E' \t\n\r\f\v'), '') = '' or octet_length(queue) > 200 or starts_with(queue, 'millrace.') then
    raise exception 'millrace: % cannot be a queue: 1 to 200 bytes, not only white space, not beginning with "millrace."', quote_nullable(queue)
      using errcode = '22023';
  end if;
  if group_name = '' or octet_length(group_name) > 200 or strpos(group_name || queue, E'\x1F') > 0 then
    raise exception 'millrace: % cannot be a group of queue %: 1 to 200 bytes, and neither may contain U+001F; pass NULL for no group',
      quote_nullable(group_name), quote_nullable(queue) using errcode = '22023';
  end if;
  if priority is null or priority not between 0 and 9 then
    raise exception 'millrace: priority % is not between 0 and 9; 0 comes first', priority using errcode = '22023';
  end if;
  if payload is null then
    raise exception 'millrace: payload is NULL; pass the json value null for none' using errcode = '22004';
  end if;
  if id is null then
    -- A ULID: 48 bits of time, then 80 random bits. The first and the last 40 bits of a version 4 UUID
    -- are random, its version and variant lie between.
    parts := array[
      floor(extract(epoch from now_ms) * 1000)::bigint,
      ('x' || lpad(substr(entropy, 1, 10), 16, '0'))::bit(64)::bigint,
      ('x' || lpad(substr(entropy, 23, 10), 16, '0'))::bit(64)::bigint
    ];
    for part in 1 .. 3 loop
      for digit in reverse case part when 1 then 9 else 7 end .. 0 loop
        made := made || substr(alphabet, ((parts[part] >> (5 * digit)) & 31)::integer + 1, 1);
      end loop;
    end loop;
  elsif id !~ '^[0-7][0-9A-HJKMNP-TV-Z]{25}$' then
    raise exception 'millrace: % is not a ULID in canonical text; leave id out to have one made', quote_nullable(id) using errcode = '22023';
  else
    made := id;
  end if;

  policy := millrace.published_policy(kind, queue);

  insert into millrace.jobs as j (id, kind, queue, payload, priority, created_at, options)
  values (made, kind, stored, payload, priority, now_ms, policy.options)
  on conflict on constraint {{jobs_pkey}} do nothing;
  if found then
    insert into millrace.ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
    values (made, stored, kind, due, policy.lease_ms, 0, 0, priority);
    if due <= now_ms + interval '30 seconds' and pg_notification_queue_usage() < 0.5 then
      perform millrace.notify_hint('due ' || floor(extract(epoch from due) * 1000)::bigint || ' ' || stored);
    end if;
  else
    perform millrace.check_id_kind(made, made, kind);
  end if;
  return made;
end
$body$;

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
    key_fields := '"isReplacing":true';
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
    if declared -> 'isWorkflow' = 'true' then
      perform millrace.reject_argument('dedup_scope', null, format(
        'Kind %L is a workflow, so its key needs a scope. Name one in defineJob(), or pass ''record'' for work that must happen once, ''live'' to ignore a call while the workflow is open, or ''pending'' to start a second one.', kind
      ));
    end if;
    key_fields := concat_ws(',', '"lacksScope":true', key_fields);
  end if;

  -- A `dedup` that 0.7.0 has published has no acrossGroups, and applies across groups.
  if settings -> 'group' is not null and mode ->> 'type' <> 'outbox' and (declared -> 'dedup' is null or mode -> 'acrossGroups' = 'false') then
    key_fields := concat_ws(',', '"isWithinGroup":true', key_fields);
  end if;

  if settings - '{queue,group,priority}'::text[] <> '{}' then
    fields := millrace.policy_fields(settings);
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

-- Volatile, so that it sees a job that a function earlier in the same statement has found with a newer snapshot.
create or replace function millrace.group_of_job(of_id text) returns text
language plpgsql strict
set enable_seqscan = off
as $body$
begin
  return (select substring(j.queue from E'\x1F(.*)') from millrace.jobs j where j.id = of_id);
end
$body$;

comment on function millrace.group_of_job is 'Internal. The group of a job, or null.';

create or replace function millrace.check_group(job record, queue text, other_id text, mode jsonb) returns boolean
language plpgsql
as $body$
begin
  if (millrace.group_of_job(other_id) <> substring(queue from E'\x1F(.*)')) is not true then
    return true;
  end if;
  -- A client throws its own error, which leaves the transaction usable.
  if mode -> 'now' is null then
    perform millrace.reject_argument('dedup_key', job.dedup_key, format(
      'A job of kind %L in another group has this key. Add the group to the key. If groups share a key, or a job can change its group, set dedup.acrossGroups in defineJob().',
      job.kind
    ));
  end if;
  return false;
end
$body$;

comment on function millrace.check_group is 'Internal. True unless the job that has a dedup key is in another group. Then it fails for add_job, and is false for a client.';

-- As in migration 75. The functions run with the privileges of the caller, so this grants no access to any table.
grant execute on function millrace.group_of_job, millrace.check_group to public;

create or replace function millrace.write_job(job record, pending record, mode jsonb, has_custom_id boolean) returns text
language plpgsql
as $body$
declare
  mode_type constant text := mode ->> 'type';
  client_now constant timestamptz := (mode ->> 'now')::timestamptz;
  is_within_group constant boolean := (job.options::text like '%"isWithinGroup":%') is true;
  waited interval;
  at timestamptz;
  existing record;
  written record;
  other_id text;
  backoff_reason text;
  ignored text;
begin
  if mode_type in ('live', 'record') then
    ignored := millrace.lock_keys(json_build_array(
      json_build_object('name', array_to_json(array[job.kind])::text, 'is_shared', true),
      json_build_object('name', array_to_json(array[job.kind, job.dedup_key])::text, 'is_shared', false)
    ));
  end if;

  -- Each further attempt means that another call or a worker has changed a job of the key.
  for attempt in 1 .. 1000 loop
    -- After a long wait for the key, the client's time is outdated. A second wait must get its own statement_timeout, and
    -- the client's error for too many attempts does not abort the transaction.
    if client_now is not null then
      waited := clock_timestamp() - statement_timestamp();
      if waited > interval '1 second' or attempt > 1 and waited > interval '50 milliseconds' or attempt > 10 then
        return null;
      end if;
    end if;
    at := coalesce(client_now, date_trunc('milliseconds', clock_timestamp()));
    written := pending;
    if has_custom_id then
      other_id := millrace.job_of_id(job.id);
      if other_id is not null then
        perform millrace.check_id_kind(job.id, other_id, job.kind);
        return other_id;
      end if;
    end if;

    if mode_type in ('pending', 'live', 'debounce') then
      existing := millrace.find_key(job, at, mode_type = 'live' or is_within_group);
      if is_within_group then
        -- An independent job is mixed up with another only if that is running, and stands in for it.
        if mode ->> 'merge' <> 'independent' or mode_type = 'live' and mode -> 'rerun' is distinct from 'true' then
          if not millrace.check_group(job, pending.queue, existing.running_id, mode) then
            return null;
          end if;
        end if;
        if mode ->> 'merge' <> 'independent' and (existing.expires_at <= at) is not true then
          if not millrace.check_group(job, pending.queue, existing.job_id, mode) then
            return null;
          end if;
        end if;
        existing.running_id := case when mode_type = 'live' then existing.running_id end;
      end if;
      if client_now is not null and (existing.running_id is null or mode -> 'rerun' = 'true')
        and millrace.needs_client(job, pending, existing, mode, at)
      then
        return null;
      end if;
      if existing.run > 0 and mode @> '{"type":"live","rerun":true,"merge":"keep"}' then
        if exists (select from millrace.carries c where c.job_id = existing.job_id) then
          perform millrace.expire_key(job, at);
          existing.running_id := existing.job_id;
          existing.job_id := null;
        end if;
      end if;
      if existing.running_id is not null and mode -> 'rerun' is distinct from 'true' then
        return existing.running_id;
      elsif existing.job_id is null then
        if existing.running_id is not null then
          written.due_at := 'infinity';
          written.reason := 'rerun';
        elsif mode_type = 'debounce' then
          written.due_at := greatest(
            pending.due_at, job.created_at + least((mode ->> 'windowMs')::float8, (mode ->> 'atMostMs')::float8) * interval '1 millisecond'
          );
        end if;
      elsif existing.expires_at <= at then
        perform millrace.expire_key(job, at);
        continue;
      elsif mode ->> 'merge' = 'independent' then
        written.sibling := job.id;
      else
        if current_setting('{{channel}}.has_cancels', true) = 'on' then
          continue when millrace.cancel_if_deferred(existing.job_id);
        end if;
        backoff_reason := null;
        if existing.reason in ('retry', 'recover') and mode -> 'keepBackoff' = 'true' and mode ->> 'due' is distinct from 'new' then
          if (select e.note from millrace.journal e where e.job_id between existing.job_id and existing.job_id order by e.job_id desc, e.id desc limit 1)
            is distinct from 'the handler was not called: this worker cannot read the job'
          then
            written.due_at := existing.due_at;
            -- merge_job clears the reason. If it sees none, repeated calls of a transaction write no further row versions.
            backoff_reason := existing.reason;
            existing.reason := null;
          end if;
        end if;
        continue when not millrace.merge_job(job, written, existing, mode, at, has_custom_id);
        if backoff_reason is not null then
          update millrace.ready r set reason = backoff_reason
          where r.kind = job.kind and r.dedup_key = job.dedup_key and r.sibling = existing.sibling and r.reason is null;
        end if;
        return existing.job_id;
      end if;
    elsif mode_type = 'record' then
      other_id := millrace.newest_job_of_key(job);
      if other_id is not null then
        return case when not is_within_group or millrace.check_group(job, pending.queue, other_id, mode) then other_id end;
      end if;
    elsif mode_type = 'throttle' then
      other_id := millrace.take_throttle(job, (mode ->> 'windowMs')::float8);
      continue when other_id is null and client_now is null;
      if other_id is distinct from job.id then
        return case when not is_within_group or millrace.check_group(job, pending.queue, other_id, mode) then other_id end;
      end if;
      written.sibling := job.id;
    elsif mode_type = 'outbox' then
      written.due_at := 'infinity';
      written.reason := 'line';
      written.sibling := job.id;
    end if;
    written.due_at := greatest(coalesce(client_now, job.created_at), written.due_at);

    -- The unique index on `ready` decides between concurrent calls. Not every caller takes the key lock, so the key is
    -- read again in the snapshot of this statement, which the trigger check_key relies on.
    with inserted as (
      insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
      select
        job.id, written.queue, job.kind, written.priority, written.due_at, written.expires_at, written.lease_ms, 0, 0,
        written.reason, job.dedup_key, written.sibling
      where case mode_type
        when 'live' then written.reason = 'rerun' or written.sibling <> '' or to_json(millrace.find_key(job, at, true)) ->> 'running_id' is null
        when 'record' then millrace.newest_job_of_key(job) is null
        else true
      end
      on conflict do nothing
      returning job_id
    )
    insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key, input_at)
    select inserted.job_id, job.kind, written.queue, job.payload, written.priority, job.created_at, job.options, job.dedup_key,
      case when mode_type <> 'record' and written.sibling = '' then greatest(at, (
        select n.input_at + interval '1 microsecond' from millrace.jobs n
        where n.kind = job.kind and n.dedup_key = job.dedup_key and n.input_at is not null
        order by n.input_at desc
        limit 1
      )) end
    from inserted;
    continue when not found;

    if mode_type = 'record' then
      -- Under REPEATABLE READ this fails if the snapshot has missed a job of the key.
      insert into millrace.throttles (kind, dedup_key, until, job_id)
      values (job.kind, job.dedup_key, job.created_at + coalesce((mode ->> 'throttleMs')::float8, 3600000) * interval '1 millisecond', job.id)
      on conflict (kind, dedup_key) do update set until = excluded.until, job_id = excluded.job_id;
    elsif mode_type = 'outbox' then
      insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts)
      values (job.id, job.kind, job.dedup_key, greatest(job.created_at, pending.due_at), mode -> 'halts' = 'true');
    end if;
    if client_now is not null then
      ignored := millrace.announce_for_client(
        written.queue, written.due_at, written.reason, (mode -> 'mayDefer')::boolean, (mode ->> 'hintUntil')::timestamptz
      );
      return job.id;
    end if;
    if written.expires_at <= written.due_at and written.reason is null then
      raise warning 'millrace: a job of kind % expires before it is due, so it will not run', quote_literal(job.kind);
    end if;
    ignored := millrace.announce_job(written.queue, written.due_at, written.reason);
    return job.id;
  end loop;

  raise serialization_failure using
    message = format('millrace: jobs of kind %L with key %L changed 1000 times during one call', job.kind, job.dedup_key),
    hint = 'Try again.';
end
$body$;

create or replace function millrace.insert_keyed_jobs(
  p_asks json, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz, p_skips_workflows boolean
) returns setof text
language plpgsql
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set plan_cache_mode = force_generic_plan
as $body$
declare
  expired_tids tid[];
  inserted record;
  hinted_queue text;
  hint text;
  ignored text;
begin
  -- An expired job keeps its key until a worker cleans up, so an enqueue that finds one ends it first. That is a separate
  -- statement, because the executor initialises unused parts too. The limit prevents a hash join over all keyed jobs.
  expired_tids := array(
    select r.tid
    from json_to_recordset(p_asks) as x(kind text, dedup_key text)
    cross join lateral (
      select r.ctid as tid
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling = '' and (r.expires_at <= p_now) is true
      limit 1
      for update
    ) r
  );
  if cardinality(expired_tids) > 0 then
    with expired as (
      delete from millrace.ready where ctid = any (expired_tids) returning job_id, kind, queue, run, failures
    )
    insert into millrace.finished (job_id, state, reason, kind, queue, run, failures, finished_at, prune_at)
    select e.job_id, 'dead', 'expired', e.kind, e.queue, e.run, e.failures, p_now, case when k.keep is distinct from 'null' then
      p_now + greatest(60000, coalesce(substring(k.keep from '^[0-9]{1,13}$')::float8, 2592000000)) * interval '1 millisecond'
    end
    from expired e
    left join lateral (
      select (regexp_replace(j.options::text, E'\\\\u(0000|d[89a-f][0-9a-f]{2})', E'\\\\ufffd', 'gi')::json -> 'keep' -> 'dead')::text
      from millrace.jobs j
      where j.id = e.job_id
      limit 1
    ) k (keep) on true
    on conflict (job_id) do nothing;
  end if;

  for inserted in
  with x as materialized (
    select *
    from json_to_recordset(p_asks) as a(dedup_key text, is_rerun boolean, is_live boolean, is_within_group boolean,
      id text, kind text, queue text, payload text, priority smallint, options text, lease_ms bigint,
      delay_ms float8, due_at timestamptz, expires_after_ms float8, expires_at timestamptz
    )
  ),
  queued as (
    insert into millrace.ready (job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures, reason, dedup_key, sibling)
    select
      x.id, x.queue, x.kind, x.priority,
      case when x.is_rerun then 'infinity'::timestamptz
        else greatest(p_now, x.due_at, p_asked_at + x.delay_ms * interval '1 millisecond')
      end,
      coalesce(x.expires_at, p_asked_at + x.expires_after_ms * interval '1 millisecond'),
      x.lease_ms, 0, 0, case when x.is_rerun then 'rerun' end, x.dedup_key, ''
    from x
    where (
        select true from millrace.ready r
        where r.kind = x.kind and r.dedup_key = x.dedup_key
          and (r.expires_at is null or r.expires_at > p_now)
          and (not p_skips_workflows or x.is_live or not (r.run > 0 and millrace.has_recorded_step(r.job_id)))
        limit 1
      ) is null
      and (
        (x.is_live or x.is_within_group) is not true
        or (
          select true from millrace.leases l
          where l.kind = x.kind and l.dedup_key = x.dedup_key and l.cancel_requested_at is null
            and (x.is_live or substring(l.queue from E'\x1F(.*)') <> substring(x.queue from E'\x1F(.*)'))
          limit 1
        ) is null
      )
      and (select true from millrace.jobs j where j.id = x.id limit 1) is null
      and (select true from millrace.journal e where e.asked_id = x.id limit 1) is null
    order by x.kind collate "C", x.dedup_key collate "C", x.id collate "C"
    on conflict (kind, dedup_key, sibling) where dedup_key is not null do nothing
    returning job_id, queue, due_at
  ),
  body as (
    insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options, dedup_key, input_at)
    select x.id, x.kind, x.queue, x.payload::json, x.priority, p_asked_at, x.options::json, x.dedup_key,
      greatest(p_now, (
        select n.input_at from millrace.jobs n
        where n.kind = x.kind and n.dedup_key = x.dedup_key and n.input_at is not null
        order by n.input_at desc, n.id desc
        limit 1
      ) + interval '1 microsecond')
    from queued
    join x on x.id = queued.job_id
  )
  select job_id, queue, due_at from queued order by queue, due_at
  loop
    return next inserted.job_id;
    -- One notification for each queue, with its earliest job.
    if inserted.queue is distinct from hinted_queue and inserted.due_at <= p_hint_until and pg_notification_queue_usage() < 0.5 then
      hinted_queue := inserted.queue;
      hint := 'due ' || floor(extract(epoch from inserted.due_at) * 1000)::bigint || ' ' || inserted.queue;
      ignored := case when p_may_defer then millrace.send_hint(hint) else pg_notify('{{channel}}', hint) end;
    end if;
  end loop;
end
$body$;

create or replace function millrace.merge_job(
  job record, pending record, before record, mode jsonb, at timestamptz, has_custom_id boolean
) returns boolean
language plpgsql
as $body$
declare
  decision constant text := mode ->> 'merge';
  is_client constant boolean := mode -> 'now' is not null;
  after record := before;
  old_options text;
  first_call_at timestamptz;
  is_rerun boolean;
  is_repeated boolean;
  step_ms numeric;
  rounding interval := '0';
  ignored text;
begin
  if decision = 'keep' and is_client then
    -- Like merge_into_keys, this writes a new version, which concurrent calls detect.
    update millrace.ready r set run = r.run where r.ctid = before.ctid and r.xmin = before.xmin;
    if not found then
      return false;
    end if;
  elsif decision = 'keep' or has_custom_id then
    perform from millrace.ready r where r.ctid = before.ctid and r.xmin = before.xmin for no key update;
    -- A call with the same id may have been merged during the wait.
    if not found or has_custom_id and millrace.job_of_id(job.id) is not null then
      return false;
    end if;
  end if;

  if decision = 'replace' then
    if before.reason = 'rerun' or mode ->> 'atMostMs' is not null then
      select j.options::text, j.created_at into old_options, first_call_at from millrace.jobs j where j.id = before.job_id;
      is_rerun := before.reason = 'rerun' and old_options like '%"isExclusive":true%';
    end if;

    -- The row needs a new version, so that a claim with an older snapshot does not run the old input. One per transaction
    -- is enough. Further versions cannot be pruned before the commit, and each later call would read them all. So a repeated
    -- call rounds the clock up, to a step that grows with the age of the transaction.
    is_repeated := not is_client
      and (before.xmin = pg_current_xact_id()::xid or age(before.xmin) < 0 and millrace.is_own_write(before.xmin));
    if is_repeated and (mode ->> 'type' = 'debounce' or mode -> 'hasRelativeExpiry' is not null) then
      step_ms := least(1000, 10 ^ floor(log(greatest(1, date_part('epoch', at - now()) * 1000))));
      rounding := (step_ms - 1 - (extract(epoch from job.created_at) * 1000)::bigint % step_ms) * interval '1 millisecond';
      if mode -> 'hasRelativeExpiry' is not null then
        pending.expires_at := pending.expires_at + rounding;
      -- Rounding must not postpone a job past its expiry.
      elsif pending.expires_at <= job.created_at + rounding + (mode ->> 'windowMs')::float8 * interval '1 millisecond' then
        rounding := '0';
      end if;
    end if;

    after.queue := pending.queue;
    after.lease_ms := pending.lease_ms;
    after.priority := least(before.priority, pending.priority);
    if before.expires_at is not null then
      after.expires_at := case when pending.expires_at is not null then greatest(before.expires_at, pending.expires_at) end;
    end if;
    after.failures := 0;
    if is_rerun then
      job.options := replace(job.options::text, '"isReplacing":true}', '"isReplacing":true,"isExclusive":true}')::json;
    elsif mode ->> 'type' = 'debounce' then
      after.reason := null;
      after.due_at := greatest(pending.due_at, least(
        first_call_at + (mode ->> 'atMostMs')::float8 * interval '1 millisecond',
        job.created_at + rounding + (mode ->> 'windowMs')::float8 * interval '1 millisecond'
      ));
    elsif mode ->> 'due' = 'new' then
      after.reason := null;
      after.due_at := greatest(case when is_repeated then least(at, before.due_at) else at end, pending.due_at);
    -- A job that is held until a run of its key has ended counts as due.
    elsif before.reason is distinct from 'rerun' then
      after.reason := null;
      after.due_at := least(before.due_at, greatest(at, pending.due_at));
    end if;

    if not is_repeated or after is distinct from before then
      update millrace.ready r
      set queue = after.queue, priority = after.priority, lease_ms = after.lease_ms, due_at = after.due_at,
        expires_at = after.expires_at, failures = 0, reason = after.reason
      where r.ctid = before.ctid and r.xmin = before.xmin;
      if not found then
        return false;
      end if;
    end if;
    -- A merge adds no `lacksScope`, because a workflow that was stored without it must finish.
    -- If this transaction wrote the newest input, no indexed column has to change. This index has the last version first.
    if is_repeated then
      update millrace.jobs j
      set payload = job.payload, queue = after.queue, priority = after.priority,
        options = case when j.options::text like '%"lacksScope":true%' then job.options::text else replace(job.options::text, '"lacksScope":true', '"lacksScope":false') end::json,
        overtaken_by = null, is_retried_by_id = null
      where (j.id = before.job_id and (j.xmin = before.xmin or millrace.is_own_write(j.xmin))) is true and j.ctid = (
        select n.ctid from millrace.jobs n
        where n.kind = job.kind and n.dedup_key = job.dedup_key and n.input_at is not null
        order by n.input_at desc, n.id desc
        limit 1
      );
    end if;
    if not (is_repeated and found) then
      update millrace.jobs j
      set payload = job.payload, queue = after.queue, priority = after.priority,
        options = case when j.options::text like '%"lacksScope":true%' then job.options::text else replace(job.options::text, '"lacksScope":true', '"lacksScope":false') end::json,
        overtaken_by = null, is_retried_by_id = null,
        input_at = greatest(at, (
          select n.input_at + interval '1 microsecond' from millrace.jobs n
          where n.kind = job.kind and n.dedup_key = job.dedup_key and n.input_at is not null
          order by n.input_at desc
          limit 1
        ))
      where j.id = before.job_id;
      if not found then
        raise data_corrupted using
          message = format('millrace: job %s has this dedup key, but no row in jobs', before.job_id),
          hint = 'Delete its row in ready.';
      end if;
    end if;
    if before.run > 0 then
      update millrace.steps s set until = least(s.until, after.due_at), failures = 0
      where s.job_id = before.job_id and (s.outcome = 'waiting' and s.failures > 0) is true;
    end if;
  end if;

  -- Saved follow-ups count only together with the carry.
  with uncarried as (
    delete from millrace.carries c where c.job_id = before.job_id and decision = 'replace'
  )
  insert into millrace.journal (job_id, at, outcome, run, failures, due_at, decision, asked_id)
  values (after.job_id, job.created_at, 'merged', after.run, after.failures, after.due_at, decision, job.id);
  -- Claims have skipped the locked row.
  if is_client then
    ignored := millrace.announce_for_client(
      after.queue, after.due_at, null, (mode -> 'mayDefer')::boolean, (mode ->> 'hintUntil')::timestamptz
    );
  else
    ignored := millrace.announce_job(after.queue, after.due_at, null);
  end if;
  return true;
end
$body$;

create or replace function millrace.merge_into_keys(
  p_merges json, p_now timestamptz, p_asked_at timestamptz, p_may_defer boolean, p_hint_until timestamptz
) returns table (job_id text)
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
  from json_to_recordset(p_merges) as a(
    job_id text, row_place text, row_version text, payload text, queue text, priority smallint, lease_ms bigint,
    options text, expires_at timestamptz, due_at timestamptz, carry text, is_replaced boolean, starts_over boolean,
    clears_reason boolean, entries json
  )
  where case current_setting('{{channel}}.has_cancels', true) when 'on' then not millrace.cancel_if_deferred(job_id) else true end
),
held as materialized (
  select x.*, h.tid, h.was_due_at
  from x
  cross join lateral (
    select r.ctid as tid, r.due_at as was_due_at
    from millrace.ready r
    where r.job_id = x.job_id
      and r.ctid = x.row_place::tid
      and r.xmin = x.row_version::xid
      and (r.expires_at is null or r.expires_at > p_now)
    limit 1
    for no key update
  ) h
  where (
    select true
    from json_to_recordset(x.entries) as e(asked text)
    where (select true from millrace.journal j where j.asked_id = e.asked limit 1)
    limit 1
  ) is null
),
changed as (
  update millrace.ready r
  set
    queue = coalesce(a.queue, r.queue),
    priority = coalesce(a.priority, r.priority),
    lease_ms = coalesce(a.lease_ms, r.lease_ms),
    due_at = coalesce(a.due_at, r.due_at),
    expires_at = case when a.payload is null then r.expires_at else a.expires_at end,
    failures = case when a.is_replaced then 0 else r.failures end,
    reason = case when (case r.reason when 'rerun' then a.due_at is not null else a.clears_reason end) then null else r.reason end
  from held a
  where r.ctid = any (array(select tid from held))
    and (r.job_id = a.job_id) is true
  returning
    r.job_id, r.queue, r.due_at, r.run, r.priority, a.payload, a.options, a.carry, a.is_replaced, a.entries, a.was_due_at
),
body as (
  update millrace.jobs j
  set (payload, queue, priority, options) = (
    -- A merge adds no `lacksScope`, as in merge_job.
    select c.payload::json, c.queue, c.priority,
      case when j.options::text like '%"lacksScope":true%' then c.options else replace(c.options, '"lacksScope":true', '"lacksScope":false') end::json
    from changed c where c.job_id = j.id
  ), input_at = greatest(p_now, (
      select n.input_at from millrace.jobs n
      where n.kind = j.kind and n.dedup_key = j.dedup_key and n.input_at is not null
      order by n.input_at desc, n.id desc
      limit 1
    ) + interval '1 microsecond'), overtaken_by = null, is_retried_by_id = null
  where j.id = any (array(select job_id from changed where payload is not null))
),
attempts as (
  update millrace.steps s
  set (until, failures) = (
    select least(s.until, c.due_at), case when c.is_replaced then 0 else s.failures end from changed c where c.job_id = s.job_id
  )
  where s.job_id = any (array(select job_id from changed where run > 0 and payload is not null))
    and s.outcome = 'waiting' and s.failures > 0
),
uncarried as (
  delete from millrace.carries
  where job_id = any (array(select job_id from changed where is_replaced and carry is null))
),
carried as (
  insert into millrace.carries as c (job_id, carry)
  select job_id, carry::json
  from changed
  where carry is not null
  on conflict (job_id) do update
  set carry = excluded.carry,
    follow_ups_from = case when c.job_id not in (select job_id from x where starts_over) then c.follow_ups_from end
),
logged as (
  insert into millrace.journal (job_id, at, outcome, run, failures, due_at, decision, asked_id)
  select
    c.job_id, p_asked_at, 'merged', c.run, e.failures, coalesce(e.due_at, c.was_due_at), e.decision, e.asked
  from changed c
  cross join lateral json_to_recordset(c.entries) as e(asked text, decision text, failures int, due_at timestamptz)
),
hints as (
  select count(millrace.announce_for_client(h.queue, h.due_at, null, p_may_defer, p_hint_until)) as sent
  from (select queue, min(due_at) as due_at from changed group by queue) h
)
select changed.job_id
from changed
where (select sent from hints) is not null;
end
$body$;

create or replace function millrace.look_up_keys(p_asks json, p_now timestamptz, p_skips_workflows boolean)
returns table (
  asked text, repeated text, repeated_at float8, merged_into text, merged_as text, merged_at float8, running text, is_leased boolean,
  job_id text, row_place text, row_version text, run integer, failures integer, priority integer, is_rerun boolean,
  is_in_backoff boolean, due_at float8, expires_at float8, created_at float8, payload text, carry text
)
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
  select * from json_to_recordset(p_asks) as a(id text, kind text, dedup_key text, skipped text[])
)
select
  x.id as asked,
  j.id as repeated,
  (extract(epoch from j.created_at) * 1000)::float8 as repeated_at,
  m.job_id as merged_into, m.decision as merged_as,
  (extract(epoch from m.at) * 1000)::float8 as merged_at,
  coalesce(leased.id, (
    select w.job_id
    from millrace.ready w
    where p_skips_workflows and w.kind = x.kind and w.dedup_key = x.dedup_key and w.sibling > ''
      and w.run > 0 and millrace.has_recorded_step(w.job_id)
      and (w.expires_at is null or w.expires_at > p_now)
    limit 1
  )) as running,
  leased.id is not null as is_leased,
  c.job_id, c.ctid::text as row_place, c.xmin::text as row_version, c.run, c.failures,
  c.priority::int4 as priority, c.reason = 'rerun' and rules.is_exclusive as is_rerun,
  case when c.reason in ('retry', 'recover') then (
    select e.note from millrace.journal e where e.job_id between c.job_id and c.job_id order by e.job_id desc, e.id desc limit 1
  ) is distinct from 'the handler was not called: this worker cannot read the job' end as is_in_backoff,
  case when isfinite(due.at) then (extract(epoch from due.at) * 1000)::float8 end as due_at,
  case when isfinite(c.expires_at) then (extract(epoch from c.expires_at) * 1000)::float8 end as expires_at,
  case when isfinite(b.created_at) then (extract(epoch from b.created_at) * 1000)::float8 end as created_at,
  case when not (b.dedup_key is not null and (b.options::text like '%"key":%') is true) then b.payload::text end as payload,
  (select s.carry::text from millrace.carries s where s.job_id = c.job_id) as carry
from x
left join lateral (
  select min(job_id) as id
  from (
    select l.job_id
    from millrace.leases l
    where l.kind = x.kind and l.dedup_key = x.dedup_key and l.cancel_requested_at is null
    offset 0
  ) of_key
) leased on true
left join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) j on true
left join lateral (select job_id, decision, at from millrace.journal where asked_id = x.id limit 1) m on true
left join lateral (
    (
      select r.job_id, r.ctid, r.xmin, r.run, r.failures, r.priority, r.reason, r.due_at, r.expires_at
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling = ''
        and (r.job_id = any (x.skipped)) is not true
        and (r.expires_at is null or r.expires_at > p_now)
      order by r.sibling desc
      limit 1
    )
    union all
    (
      select r.job_id, r.ctid, r.xmin, r.run, r.failures, r.priority, r.reason, r.due_at, r.expires_at
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling = (
      select n.id from millrace.jobs n
      where n.kind = x.kind and n.dedup_key = x.dedup_key and n.input_at is not null
      order by n.input_at desc, n.id desc
      limit 1
    )
        and not (p_skips_workflows and r.run > 0 and millrace.has_recorded_step(r.job_id))
        and (r.job_id = any (x.skipped)) is not true
        and (r.expires_at is null or r.expires_at > p_now)
      order by r.sibling desc
      limit 1
    )
    union all
    (
      select r.job_id, r.ctid, r.xmin, r.run, r.failures, r.priority, r.reason, r.due_at, r.expires_at
      from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling > ''
        and not (p_skips_workflows and r.run > 0 and millrace.has_recorded_step(r.job_id))
        and (r.job_id = any (x.skipped)) is not true
        and (r.expires_at is null or r.expires_at > p_now)
      order by r.sibling desc
      limit 1
    )
    limit 1
) c on true
left join lateral (select payload, options, created_at, dedup_key from millrace.jobs where id = c.job_id limit 1) b on true
cross join lateral (
  select (b.options::text like '%"isExclusive":%') is true as is_exclusive
) rules
cross join lateral (select case when c.reason = 'rerun' and not rules.is_exclusive then p_now else c.due_at end as at) due;
end
$body$;

comment on column millrace.jobs.started_run is
  'Used only by workers of 0.7.0: the last run whose handler is known to have started.';
