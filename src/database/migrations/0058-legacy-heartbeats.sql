-- compatible-from: 1
--
-- After a rollback to release 0.2.0 nobody sends publish_kinds, so its heartbeats remove the newer workers that were killed.
-- It runs as the owner for the same reason as record_legacy_limits.
create or replace function millrace.expire_on_heartbeat() returns trigger
language plpgsql volatile security definer
set search_path = pg_catalog, pg_temp set lock_timeout = '500ms'
as $body$
begin
  perform pg_advisory_xact_lock(hashtextextended('{{channel}} kinds', 0));
  if millrace.expire_publishers(new.seen_at) then
    perform millrace.apply_declarations(new.seen_at, new.worker);
  end if;
  return null;
exception when lock_not_available then
  -- The heartbeat must not fail. The next one tries again.
  return null;
end
$body$;

revoke execute on function millrace.expire_on_heartbeat() from public;

comment on function millrace.expire_on_heartbeat() is
  'Internal: lets the heartbeat of a 0.2.0 worker remove newer workers that were killed.';

create or replace trigger {{legacy_heartbeat}}
  after insert or update of seen_at on millrace.workers
  for each row
  when (new.schema_version between 36 and 51)
  execute function millrace.expire_on_heartbeat();
