-- compatible-from: 1
--
-- A trigger counts the inputs of a job, so that it also sees those that earlier releases and add_job write. An equal input
-- counts too: if it is an id, the state that it refers to may have changed.

alter table millrace.jobs add column if not exists input_version bigint;

comment on column millrace.jobs.input_version is 'The number of its input, for `run.inputId`. Null for the first.';

create or replace function millrace.count_input() returns trigger
language plpgsql
as $body$
begin
  new.input_version := coalesce(old.input_version, 1) + 1;
  return new;
end
$body$;

comment on function millrace.count_input() is 'Internal. Increments `jobs.input_version`.';

create or replace trigger {{jobs_count_input}}
  before update of payload on millrace.jobs
  for each row
  execute function millrace.count_input();
