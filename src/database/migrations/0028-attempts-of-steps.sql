-- compatible-from: 1
--
-- Each step counts its own failures. During its backoff it has a waiting row, which earlier releases treat as a step
-- that has not run.

alter table millrace.steps
  add column if not exists failures integer,
  add column if not exists is_last_attempt boolean;

comment on column millrace.steps.failures is 'Of a step: its failed attempts. While it waits, until is the time of the next one, and value the last error.';
comment on column millrace.steps.is_last_attempt is 'An attempt has begun whose loss would end the step or the job. The job then gets another run, in which the handler can compensate.';
