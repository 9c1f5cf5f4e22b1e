-- Resolves options for `add_job`, as src/jobs/define does (ADR 48).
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
