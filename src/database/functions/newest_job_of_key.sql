-- The range leaves jobs_key as the only index with this order. Only a drain of the test kit sets `isKeyFree` (ADR 88).
create or replace function millrace.newest_job_of_key(job record) returns text
language plpgsql stable
as $body$
begin
  return (
    select j.id from millrace.jobs j
    where j.kind = job.kind and j.dedup_key between job.dedup_key and job.dedup_key
      and (j.options::text like '%"isKeyFree":%') is not true
    order by j.dedup_key desc, j.id desc
    limit 1
  );
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.newest_job_of_key to public;

comment on function millrace.newest_job_of_key is 'Internal. The newest job of a dedup key, in any state.';
