-- compatible-from: 1
--
-- Workers report their schema version and a blocked event loop. A run that a shutdown released now keeps
-- its error in the journal, but is not a failure.

create or replace view millrace.errors as
  select job_id, at, run, worker, outcome, error
  from millrace.timeline
  where error is not null and outcome <> 'released';

alter table millrace.workers
  add column if not exists schema_version integer,
  add column if not exists stall json;

comment on column millrace.workers.schema_version is 'The latest migration that the release of this worker knows. Null: one before 23.';
comment on column millrace.workers.stall is 'When its event loop was last blocked, for how long, and which jobs were running. Null: never.';
