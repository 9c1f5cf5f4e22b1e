-- The jobs of a kind share 256 locks, so a transaction that signals many jobs cannot fill the server's lock table.
create or replace function millrace.signal_lock_id(kind text, job_id text) returns bigint
language sql immutable
as $body$
  select hashtextextended('{{channel}} signals ' || kind collate "C", hashtext(job_id collate "C") & 255)
$body$;

-- Roles that may send signals must not need a new grant.
grant execute on function millrace.signal_lock_id to public;

comment on function millrace.signal_lock_id is
  'Internal: the id of the lock that senders of a signal share, and that a completion after an empty receive needs alone.';
