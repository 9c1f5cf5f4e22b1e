-- Workers return their prefetched jobs when a hold begins (ADR 50). A trigger announces it, whichever statement wrote it.
create or replace function millrace.announce_hold() returns trigger
language plpgsql
as $body$
begin
  if new.held_until is distinct from old.held_until and pg_notification_queue_usage() < 0.5 then
    perform millrace.notify_hint('hold ' || new.queue);
  end if;
  return null;
end
$body$;

comment on function millrace.announce_hold is 'Internal. Notifies workers of a new or extended hold.';
