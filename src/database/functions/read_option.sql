-- Resolves options for `add_job`, as src/jobs/define does (ADR 48).
-- It returns settings: the validated and flattened options that a declaration stores.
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

comment on function millrace.read_option is
  'Internal. The settings for one option of a queue or a call, or null if it is invalid.';
