-- compatible-from: 86
--
-- A schedule can end at a time or after a number of jobs, and its interval can be in months.

alter table millrace.schedules add column if not exists end_at timestamptz;
alter table millrace.schedules add column if not exists max_jobs integer;
alter table millrace.schedules add column if not exists job_count bigint not null default 0;
alter table millrace.schedules add column if not exists next_boundary timestamptz;
alter table millrace.schedules add column if not exists local_start timestamp;
alter table millrace.schedules add column if not exists created_at timestamptz;

-- A worker of 0.7.0 ignores the end, and counts no jobs. It does not write next_boundary either, so its fire fails here, and
-- a newer worker creates the job. Existing rows have no end, so `not valid` only saves a scan.
alter table millrace.schedules add constraint {{schedules_end}} check (
  next_fire_at is null
  or (end_at is null or next_fire_at <= end_at)
  and (max_jobs is null or job_count < max_jobs and next_fire_at = next_boundary)
) not valid;

comment on column millrace.schedules.end_at is 'The option endAt: no later time gets a job. Null if it has none.';
comment on column millrace.schedules.max_jobs is 'The option maxJobs. Null if it has none.';
comment on column millrace.schedules.job_count is 'How many jobs it has created at its regular times, since migration 94.';
comment on column millrace.schedules.next_boundary is 'Where the schedule continues if its end is moved. Read only while next_fire_at is null.';
comment on column millrace.schedules.local_start is 'For an interval in months, the local date and time from which it counts.';
comment on column millrace.schedules.created_at is 'When it was first registered. Null if a release before migration 94 did that.';
