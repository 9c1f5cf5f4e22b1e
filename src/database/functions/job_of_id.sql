create or replace function millrace.job_of_id(of_id text) returns text
language plpgsql stable
as $body$
begin
  return coalesce(
    (select j.id from millrace.jobs j where j.id = of_id),
    (select e.job_id from millrace.journal e where e.asked_id = of_id)
  );
end
$body$;

comment on function millrace.job_of_id is 'Internal. The job that has this id, or that a call with this id was merged into.';
