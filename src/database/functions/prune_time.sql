-- It accepts options that contain U+0000.
create or replace function millrace.prune_time(of_id text, state text, at timestamptz) returns timestamptz
language plpgsql stable
as $body$
declare
  keep constant text := (select millrace.readable(j.options) -> 'keep' -> state from millrace.jobs j where j.id = of_id);
  default_ms constant float8 := case state when 'dead' then 2592000000 else 604800000 end;
begin
  return case when keep is distinct from 'null' then
    at + greatest(60000, coalesce(substring(keep from '^[0-9]{1,13}$')::float8, default_ms)) * interval '1 millisecond'
  end;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.prune_time to public;

comment on function millrace.prune_time is 'Internal: when a finished job is deleted.';
