-- The defaults of a queue are stored as they were passed.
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
