-- Volatile, so that it sees what was committed while the calling statement ran.
create or replace function millrace.claimed_job_of_key(of_kind text, of_key text, new_id text) returns text
language plpgsql volatile
as $body$
declare
  lock_id constant text := hashtextextended('{{channel}} ' || array_to_json(array[of_kind, of_key])::text, 0);
begin
  perform from millrace.throttles t where t.kind = '' and t.dedup_key = lock_id;
  if not found then
    return null;
  end if;
  return coalesce(
    (select l.job_id from millrace.leases l where l.kind = of_kind and l.dedup_key = of_key and l.cancel_requested_at is null limit 1),
    (
      select newest.id
      from (
        select j.id from millrace.jobs j
        where j.kind = of_kind and j.dedup_key between of_key and of_key and j.id <> new_id
        order by j.dedup_key desc, j.id desc
        limit 1
      ) newest
      where (select r.run from millrace.ready r where r.job_id = newest.id) is distinct from 0
    )
  );
end
$body$;

comment on function millrace.claimed_job_of_key is 'Internal: finds the job that `check_key` compares a new job with.';
