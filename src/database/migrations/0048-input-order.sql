-- compatible-from: 1
--
-- The order of the inputs of a dedup key. Ids do not give it: callers may choose them, and a merge keeps the id.

alter table millrace.jobs
  add column if not exists input_at timestamptz,
  add column if not exists overtaken_by text collate "C",
  add column if not exists started_run integer,
  add column if not exists is_retried_by_id boolean;

comment on column millrace.jobs.input_at is 'Orders the inputs of a dedup key.';
comment on column millrace.jobs.overtaken_by is 'A job with a newer input of the key that was allowed to start.';
comment on column millrace.jobs.started_run is
  'The last run whose handler is known to have started. Only for jobs whose calls replace.';
comment on column millrace.jobs.is_retried_by_id is
  'Whether its last manual retry named its id. It is then not superseded.';
