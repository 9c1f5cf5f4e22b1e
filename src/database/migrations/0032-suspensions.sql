-- compatible-from: 1
--
-- A handler may still run code outside of steps when its run is suspended. Only its own process can notice that, so
-- the job is run once more if that process ends soon after. Earlier releases write no rows here.

create table millrace.suspensions (
  check_at timestamptz not null,
  job_id text collate "C" not null,
  run integer not null,
  worker text not null,
  kind text collate "C" not null,
  constraint {{suspensions_pkey}} primary key (check_at, job_id, run)
) with (
  autovacuum_vacuum_scale_factor = 0.02,
  autovacuum_vacuum_threshold = 5000
);

comment on table millrace.suspensions is 'Runs that were suspended in the last minute. Their workers delete the rows; another worker of the kind wakes the jobs of rows that are left.';
comment on column millrace.suspensions.check_at is 'When the worker deletes the row. -infinity: it has stopped.';
comment on column millrace.suspensions.job_id is 'The job.';
comment on column millrace.suspensions.run is 'The run that was suspended.';
comment on column millrace.suspensions.worker is 'The worker of the run.';
comment on column millrace.suspensions.kind is 'The kind of the job.';
comment on index millrace.suspensions_pkey is 'check_suspensions finds the rows that are due.';
