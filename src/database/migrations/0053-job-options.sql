-- compatible-from: 1
--
-- What add_job needs to resolve the options of a job, as src/jobs/define does (ADR 48). Settings are the validated and
-- flattened options that a declaration stores. The defaults of a queue are stored as they were passed.

create or replace function millrace.number_between(value jsonb, min numeric, max numeric, is_integer boolean) returns numeric
language plpgsql immutable
as $body$
declare
  number constant numeric := case jsonb_typeof(value) when 'number' then trim_scale(value::numeric) end;
begin
  return case when number between min and max and (scale(number) = 0 or not is_integer) then number end;
end
$body$;

comment on function millrace.number_between is 'Internal. A JSON number, or null if it is out of range.';

create or replace function millrace.duration_ms(value jsonb, min_ms integer, max_days integer) returns numeric
language plpgsql immutable
as $body$
declare
  duration constant text := value #>> '{}';
  ms numeric;
begin
  if duration ~ '^[0-9]{1,16}(\.[0-9]{1,16})?(ms|s|m|h|d|w)$' then
    ms := rtrim(duration, 'mshdw')::numeric
      * (jsonb '{"ms":1,"s":1000,"m":60000,"h":3600000,"d":86400000,"w":604800000}' -> ltrim(duration, '0123456789.'))::numeric;
    -- A fraction that JavaScript has printed, such as a third of an hour, is inexact in its last digit.
    value := to_jsonb(case when abs(ms - round(ms)) <= ms * 1e-15 then round(ms) else ms end);
  end if;
  return millrace.number_between(value, min_ms, max_days * 86400000::bigint, true);
end
$body$;

comment on function millrace.duration_ms is 'Internal. The milliseconds of a duration such as "30s", or null if it is invalid.';

create or replace function millrace.read_backoff(backoff jsonb) returns jsonb
language plpgsql immutable
as $body$
declare
  fields constant jsonb := case jsonb_typeof(backoff) when 'object' then backoff else jsonb_build_object('type', backoff) end;
  base_ms constant numeric := millrace.duration_ms(coalesce(fields -> 'base', '1000'), 1, 36525);
  cap_ms constant numeric := millrace.duration_ms(coalesce(fields -> 'cap', to_jsonb(greatest(base_ms, 3600000))), 1, 36525);
  factor constant numeric := millrace.number_between(coalesce(fields -> 'factor', '2'), 1, 1.7976931348623157e308, false);
  jitter constant numeric := millrace.number_between(coalesce(fields -> 'jitter', '0.5'), 0, 1, false);
begin
  if fields - '{type,base,factor,cap,jitter}'::text[] = '{}' and cap_ms >= base_ms and num_nulls(factor, jitter) = 0
    and (fields ->> 'type' = 'exponential' or fields ->> 'type' in ('fixed', 'linear', 'fibonacci') and fields -> 'factor' is null)
  then
    return jsonb_build_object('type', fields -> 'type', 'baseMs', base_ms, 'factor', factor, 'capMs', cap_ms, 'jitter', jitter);
  end if;
  return null;
end
$body$;

comment on function millrace.read_backoff is 'Internal. A backoff with its defaults, or null if it is invalid.';

create or replace function millrace.read_option(name text, value jsonb) returns jsonb
language plpgsql immutable
as $body$
declare
  settings jsonb := '{}';
  fields text[];
  field text;
  setting jsonb;
begin
  -- jsonb_set returns null for an invalid value.
  case name
    when 'priority' then
      setting := coalesce(jsonb '{"high":2,"normal":5,"low":8}' -> (value #>> '{}'), value);
      return jsonb_set('{}', '{priority}', to_jsonb(millrace.number_between(setting, 0, 9, true)));
    when 'lease' then
      return jsonb_set('{}', '{leaseMs}', to_jsonb(millrace.duration_ms(value, 10, 24)));
    when 'timeout' then
      return jsonb_set('{}', '{timeoutMs}', to_jsonb(millrace.duration_ms(value, 1, 24)));
    when 'expires' then
      return jsonb_set('{"expiresAt":null}', '{expiresAfterMs}', to_jsonb(millrace.duration_ms(value, 1, 36525)));
    when 'retry' then
      fields := '{failures,crashes,backoff}';
    when 'keep' then
      fields := '{completed,cancelled,dead}';
    else
      return null;
  end case;

  if (case jsonb_typeof(value) when 'object' then value - fields <> '{}' else true end) then
    return null;
  end if;
  foreach field in array fields loop
    setting := value -> field;
    continue when setting is null;
    setting := case
      when field = 'failures' then to_jsonb(millrace.number_between(setting, 1, 1000000, true))
      when field = 'crashes' then to_jsonb(millrace.number_between(setting, 1, 1000, true))
      when field = 'backoff' then millrace.read_backoff(setting)
      when setting = '"forever"' then 'null'
      else to_jsonb(millrace.duration_ms(setting, 0, 36525))
    end;
    settings := jsonb_set(settings, array[case name when 'keep' then 'keep' || initcap(field collate "C") else field end], setting);
  end loop;
  return settings;
end
$body$;

comment on function millrace.read_option is 'Internal. The settings for one option of a queue or a call, or null if it is invalid.';

-- An option that cannot be read is left out: another release may have written it.
create or replace function millrace.read_defaults(defaults json) returns jsonb
language plpgsql immutable strict
as $body$
declare
  options constant jsonb := defaults::jsonb;
  settings jsonb := '{}';
  name text;
begin
  foreach name in array '{priority,retry,lease,timeout,expires,keep}'::text[] loop
    continue when options -> name is null;
    settings := settings || coalesce(millrace.read_option(name, options -> name), '{}');
  end loop;
  return settings;
end
$body$;

comment on function millrace.read_defaults is 'Internal. The settings for the stored defaults of a queue.';

-- Statements search the text of the options, so it has the field order of the client, and no spaces.
create or replace function millrace.policy_fields(settings jsonb) returns text
language plpgsql stable
as $body$
declare
  backoff text;
  keep text;
begin
  if settings -> 'backoff' is not null then
    backoff := concat_ws(',',
      '"type":' || nullif((settings #> '{backoff,type}')::text, '"exponential"'),
      '"baseMs":' || nullif(settings #>> '{backoff,baseMs}', '1000'),
      '"factor":' || nullif(settings #>> '{backoff,factor}', '2'),
      '"capMs":' || nullif(settings #>> '{backoff,capMs}', '3600000'),
      '"jitter":' || nullif(settings #>> '{backoff,jitter}', '0.5')
    );
  end if;
  if jsonb_exists_any(settings, '{keepCompleted,keepCancelled,keepDead}') then
    keep := concat_ws(',',
      '"completed":' || nullif((settings -> 'keepCompleted')::text, '604800000'),
      '"cancelled":' || nullif((settings -> 'keepCancelled')::text, '604800000'),
      '"dead":' || nullif((settings -> 'keepDead')::text, '2592000000')
    );
  end if;
  return nullif(concat_ws(',',
    '"failures":' || nullif(settings ->> 'failures', '10'),
    '"crashes":' || (settings ->> 'crashes'),
    '"leaseMs":' || nullif(settings ->> 'leaseMs', '60000'),
    '"timeoutMs":' || (settings ->> 'timeoutMs'),
    '"backoff":{' || nullif(backoff, '') || '}',
    '"keep":{' || nullif(keep, '') || '}',
    '"cost":' || nullif(settings ->> 'cost', '1')
  ), '');
end
$body$;

comment on function millrace.policy_fields is 'Internal. The fields of jobs.options for the settings that differ from the defaults, or null.';

create or replace function millrace.hook_fields(declaration jsonb) returns text
language plpgsql stable
as $body$
declare
  fields text := case when declaration -> 'isWorkflow' = 'true' then '"isWorkflow":true' end;
  hook jsonb;
  hook_queue text collate "C";
  settings jsonb;
begin
  for n in 0 .. jsonb_array_length(declaration -> 'hooks') - 1 loop
    hook := declaration -> 'hooks' -> n;
    hook_queue := coalesce(hook #>> '{settings,queue}', 'default');
    select millrace.read_defaults(q.defaults) into settings from millrace.queues q where q.queue = hook_queue;
    settings := coalesce(settings, '{}') || (hook -> 'settings');
    fields := concat_ws(',', fields, format(
      '%s:{"kind":%s,"queue":%s,"priority":%s,"options":{%s}}',
      hook -> 'option', hook -> 'kind', to_json(concat_ws(E'\x1F', hook_queue, settings ->> 'group')),
      coalesce(settings ->> 'priority', '5'), concat_ws(',', millrace.policy_fields(settings), '"isHook":true')
    ));
  end loop;
  return fields;
end
$body$;

comment on function millrace.hook_fields is 'Internal. The fields of jobs.options for the hooks of a kind.';

-- In a SQL_ASCII database, `left` would split a character, and a Unicode escape is an error.
create or replace function millrace.truncate_text(value text, max_bytes integer) returns text
language plpgsql stable strict
as $body$
declare
  bytes constant bytea := convert_to(value, 'UTF8');
  mark constant bytea := case when getdatabaseencoding() in ('UTF8', 'SQL_ASCII') then decode('e280a6', 'hex') else '...' end
    || ' [truncated]'::bytea;
  kept integer := max_bytes - length(mark);
begin
  if length(bytes) <= max_bytes then
    return value;
  end if;
  while get_byte(bytes, kept) between 128 and 191 loop
    kept := kept - 1;
  end loop;
  return convert_from(substr(bytes, 1, kept) || mark, 'UTF8');
end
$body$;

comment on function millrace.truncate_text is 'Internal: truncates text to a number of bytes.';

create or replace function millrace.reject_argument(name text, value text, fix text) returns void
language plpgsql
as $body$
begin
  raise invalid_parameter_value using
    message = format('millrace: invalid %s %s', name, quote_nullable(millrace.truncate_text(value, 200))),
    hint = fix;
end
$body$;

comment on function millrace.reject_argument is 'Internal. Raises the error for an invalid argument.';

create or replace function millrace.checked_name(what text, value text) returns text
language plpgsql
as $body$
declare
  name constant text collate "C" := value;
begin
  if name is null or octet_length(name) > 200 or starts_with(name, 'millrace.')
    or name !~ E'[^\\s\\u00A0\\u1680\\u2000-\\u200A\\u2028\\u2029\\u202F\\u205F\\u3000\\uFEFF]'
  then
    perform millrace.reject_argument(what, name, 'Pass 1 to 200 bytes that are not all white space, and do not begin with "millrace."');
  end if;
  return name;
end
$body$;

comment on function millrace.checked_name is 'Internal. Returns the name of a kind, a queue or a signal, or raises an error.';

-- `options` has what the call passed, under the names of defineJob. A null stands for a function that returns undefined.
-- Values for computed options replace the function, so they do not count as chosen.
create or replace function millrace.read_call(options jsonb, computed jsonb, out settings jsonb, out chosen_field text)
language plpgsql
as $body$
declare
  name text;
  value jsonb;
  parsed jsonb;
  chosen jsonb := '{}';
begin
  settings := '{}';
  foreach name in array '{queue,group,cost,priority,retry,lease,timeout,expires,keep}'::text[] loop
    value := options -> name;
    continue when value is null or value = 'null';
    if name = 'queue' then
      parsed := jsonb_build_object(name, millrace.checked_name(name, value #>> '{}'));
    elsif name = 'group' then
      continue when value = '""';
      if octet_length(value #>> '{}') > 200 or strpos(value #>> '{}', E'\x1F') > 0 then
        perform millrace.reject_argument('group_name', value #>> '{}', 'Pass at most 200 bytes, without U+001F.');
      end if;
      parsed := jsonb_build_object(name, value);
    elsif name = 'cost' then
      parsed := jsonb_set('{}', '{cost}', to_jsonb(millrace.number_between(value, 1, 1000000000, true)));
    else
      parsed := millrace.read_option(name, value);
    end if;
    if parsed is null then
      perform millrace.reject_argument(name, value #>> '{}', case name
        when 'cost' then 'Pass an integer from 1 to 1000000000.'
        when 'priority' then 'Pass an integer from 0 (first) to 9 (last).'
        when 'retry' then 'Pass failures from 1 to 1000000, crashes from 1 to 1000, and a backoff such as {"type": "fixed", "base": "10s"}.'
        when 'lease' then 'Pass a duration from "10ms" to "24d".'
        when 'timeout' then 'Pass a duration from "1ms" to "24d".'
        when 'expires' then 'Pass a duration such as "1h", or a time in the argument expires_at.'
        else 'Pass completed, cancelled or dead, each with a duration such as "7d", or "forever".'
      end);
    end if;
    settings := settings || parsed;
    if not jsonb_exists(computed, name) then
      chosen := chosen || parsed;
    end if;
  end loop;

  if chosen <> '{}' then
    foreach name in array '{queue,group,cost,failures,crashes,backoff,leaseMs,timeoutMs,keepCompleted,keepCancelled,keepDead}'::text[] loop
      continue when chosen -> name is null;
      chosen_field := concat_ws('","', chosen_field, name);
    end loop;
    chosen_field := '"chosen":["' || chosen_field || '"]';
  end if;
end
$body$;

comment on function millrace.read_call is 'Internal. The settings for the options of a call, and the field of jobs.options that lists them.';

-- The mode is that of a declaration, with the merge rule as a further field.
create or replace function millrace.read_dedup(mode jsonb, scope text, on_duplicate text, due text) returns jsonb
language plpgsql
as $body$
declare
  mode_type constant text := coalesce(scope, mode ->> 'type');
  fixed_rule constant text := case mode_type when 'debounce' then 'replace' when 'throttle' then 'keep' when 'record' then 'keep' end;
begin
  if scope not in ('pending', 'live', 'record') then
    perform millrace.reject_argument('dedup_scope', scope, 'Pass ''pending'', ''live'' or ''record''.');
  elsif on_duplicate not in ('replace', 'keep', 'independent') then
    perform millrace.reject_argument('on_duplicate', on_duplicate, 'Pass ''replace'', ''keep'' or ''independent''.');
  elsif due not in ('earlier', 'new') then
    perform millrace.reject_argument('dedup_due', due, 'Pass ''earlier'' or ''new''. The time itself is the argument due_at.');
  elsif on_duplicate <> fixed_rule or due is not null and fixed_rule is not null then
    perform millrace.reject_argument(
      case when due is null then 'on_duplicate' else 'dedup_due' end, coalesce(due, on_duplicate),
      format('It has no effect with %s. Remove it, or pass dedup_scope => ''pending'' or ''live''.', mode_type)
    );
  end if;
  return mode || jsonb_strip_nulls(jsonb_build_object('type', scope, 'merge', on_duplicate, 'due', due));
end
$body$;

comment on function millrace.read_dedup is 'Internal. The dedup mode of a kind, with the arguments of a call.';
