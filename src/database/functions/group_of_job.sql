-- Volatile, so that it sees a job that a function earlier in the same statement has found with a newer snapshot.
create or replace function millrace.group_of_job(of_id text) returns text
language plpgsql strict
set enable_seqscan = off
as $body$
begin
  return (select substring(j.queue from E'\x1F(.*)') from millrace.jobs j where j.id = of_id);
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.group_of_job to public;

comment on function millrace.group_of_job is 'Internal. The group of a job, or null.';
