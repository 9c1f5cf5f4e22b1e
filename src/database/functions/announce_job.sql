-- Jobs that became due during one statement are announced with its start time, so the server sends one notification.
create or replace function millrace.announce_job(queue text, due_at timestamptz, reason text) returns void
language plpgsql
as $body$
declare
  hint text;
  ignored text;
begin
  if reason is not null then
    hint := case reason when 'line' then 'outbox' else 'rerun' end;
  elsif due_at <= clock_timestamp() + interval '30 seconds' then
    due_at := case when due_at > clock_timestamp() then due_at else least(due_at, statement_timestamp()) end;
    hint := concat_ws(' ', 'due', floor(extract(epoch from due_at) * 1000), queue);
  end if;
  if hint is not null and pg_notification_queue_usage() < 0.5 then
    ignored := millrace.send_hint(hint);
  end if;
end
$body$;

comment on function millrace.announce_job is 'Internal. Notifies workers of a pending job, on commit.';
