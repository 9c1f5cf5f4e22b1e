create or replace function millrace.notify_hint(hint text) returns void
language plpgsql
as $body$
declare
  ignored text;
begin
  if current_setting('citus.version', true) is null then
    ignored := pg_notify('{{channel}}', hint);
  else
    ignored := millrace.send_hint(hint);
  end if;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.notify_hint to public;

comment on function millrace.notify_hint is
  'Internal. Notifies workers on commit. Only on Citus, it defers that like send_hint.';
