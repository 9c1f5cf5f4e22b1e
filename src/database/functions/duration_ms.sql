-- Resolves options for `add_job`, as src/jobs/define does (ADR 48).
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

comment on function millrace.duration_ms is
  'Internal. The milliseconds of a duration such as "30s", or null if it is invalid.';
