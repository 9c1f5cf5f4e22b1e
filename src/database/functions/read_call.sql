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

comment on function millrace.read_call is
  'Internal. The settings for the options of a call, and the field of jobs.options that lists them.';
