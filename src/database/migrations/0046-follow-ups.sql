-- compatible-from: 1
--
-- Earlier releases neither read follow_ups nor delete its rows with their jobs. prune_leftovers does that later.

create table millrace.follow_ups (
  job_id text collate "C" not null,
  run integer not null,
  first_call integer not null,
  calls json not null,
  constraint {{follow_ups_pkey}} primary key (job_id, run, first_call)
);

comment on table millrace.follow_ups is
  'Calls of `run.enqueue` that were saved with a carry. Their jobs are written when the job pauses or completes.';
comment on column millrace.follow_ups.job_id is 'The job whose handler made the calls.';
comment on column millrace.follow_ups.run is
  'The run that made them. With 0, the row identifies the follow-ups that a workflow has already written.';
comment on column millrace.follow_ups.first_call is 'The index of the first of these calls within the run, from 0.';
comment on column millrace.follow_ups.calls is 'The calls, with their inputs and options.';
comment on index millrace.follow_ups_pkey is 'By job.';

alter table millrace.carries add column if not exists follow_ups_from integer;

comment on column millrace.carries.follow_ups_from is
  'The first run whose rows in `follow_ups` belong to this carry. Null if there are none.';
