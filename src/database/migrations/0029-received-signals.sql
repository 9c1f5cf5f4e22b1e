-- compatible-from: 1
--
-- run.receive reads signals in order. The log records which signal each wait has read, so reading changes no row of
-- signals, and a forgotten step gives its signal back. Earlier releases ignore both columns.

alter table millrace.steps
  add column if not exists accepts json,
  add column if not exists signal_id bigint;

comment on column millrace.steps.accepts is 'Of run.receive: an array of the names of its signals.';
comment on column millrace.steps.signal_id is 'The signal that the wait has read. Null also if a release before migration 29 wrote the outcome.';
