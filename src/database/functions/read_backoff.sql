-- Resolves options for `add_job`, as src/jobs/define does (ADR 48).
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
