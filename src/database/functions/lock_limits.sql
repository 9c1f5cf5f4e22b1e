-- The caller sets lock_timeout.
create or replace function millrace.lock_limits(of_queue text)
returns boolean
language plpgsql volatile
as $body$
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    raise exception 'millrace: limits need the isolation level read committed';
  end if;
  perform pg_advisory_xact_lock(hashtextextended('{{channel}} limits ' || of_queue, 0));
  return true;
exception when lock_not_available then
  return false;
end
$body$;

comment on function millrace.lock_limits is 'Internal: locks the limits of a queue until the commit. False after a timeout.';
