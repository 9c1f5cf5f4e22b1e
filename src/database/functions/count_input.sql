create or replace function millrace.count_input() returns trigger
language plpgsql
as $body$
begin
  new.input_version := coalesce(old.input_version, 1) + 1;
  return new;
end
$body$;

comment on function millrace.count_input is 'Internal. Increments `jobs.input_version`.';
