-- A separate function, so that the first job of a key needs no privilege on `steps`.
create or replace function millrace.has_recorded_step(of_id text) returns boolean
language plpgsql stable
as $body$
begin
  return exists (select from millrace.steps s where s.job_id = of_id and (s.outcome <> 'waiting' or s.failures is null));
end
$body$;

-- Default privileges may withhold it from roles that need it. It runs with the privileges of its caller.
grant execute on function millrace.has_recorded_step to public;

comment on function millrace.has_recorded_step is
  'Internal. Whether a job has recorded a step. Failed attempts do not count.';
