-- compatible-from: 1
--
-- A retry by hand keeps failures that the handler has handled, and can repeat completed steps with new idempotency keys.
-- Earlier releases ignore both columns.

alter table millrace.steps
  add column if not exists is_handled boolean,
  add column if not exists generation integer;

comment on column millrace.steps.is_handled is 'The handler got this failure and then called another workflow method. Null: it waits, or a release before migration 26 wrote the outcome.';
comment on column millrace.steps.generation is 'Part of the idempotency key after a retry from a step: the last run before that retry. Until the step runs again, the row waits with start_order 0.';

create or replace view millrace.job_steps as
  select job_id, start_order as entry, name, type, outcome, run, started_at, finished_at, until, children, value
  from millrace.steps
  where start_order > 0 or outcome <> 'waiting';
