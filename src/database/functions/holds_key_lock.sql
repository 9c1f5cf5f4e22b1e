-- A caller may have locked the whole kind instead of its keys.
create or replace function millrace.holds_key_lock(of_id text) returns boolean
language plpgsql
as $body$
declare
  lock_ids bigint[];
begin
  select array[millrace.key_lock_id(j.kind, j.dedup_key), millrace.key_lock_id(j.kind)] into lock_ids
  from millrace.jobs j
  where j.id = of_id and num_nulls(j.dedup_key) = 0;
  return found and exists (
    select from pg_locks l
    where l.pid = pg_backend_pid() and l.locktype = 'advisory' and l.mode = 'ExclusiveLock'
      and (l.classid::bigint << 32 | l.objid::bigint) = any (lock_ids)
  );
end
$body$;

comment on function millrace.holds_key_lock is 'Internal: whether the transaction has locked the dedup key of a job.';
