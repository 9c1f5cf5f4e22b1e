create or replace function millrace.announce_for_client(
  queue text, due_at timestamptz, reason text, may_defer boolean, hint_until timestamptz
) returns void
language plpgsql
as $body$
declare
  hint text;
  ignored text;
begin
  if reason = 'rerun' and hint_until > '-infinity' then
    hint := 'rerun';
  elsif due_at <= hint_until then
    hint := 'due ' || floor(extract(epoch from due_at) * 1000)::bigint || ' ' || queue;
  end if;
  if hint is not null and pg_notification_queue_usage() < 0.5 then
    ignored := case when may_defer then millrace.send_hint(hint) else pg_notify('{{channel}}', hint) end;
  end if;
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.announce_for_client to public;

comment on function millrace.announce_for_client is
  'Internal. Notifies workers of a job, with the clock and the options of a client.';
