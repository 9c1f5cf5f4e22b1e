-- compatible-from: 1
--
-- A worker that stops moves its row here, so that people still see it. Earlier releases would count a row that stayed in
-- workers as alive. They do not read this table, and their own workers leave no row.

create table millrace.stopped_workers (
  worker text collate "C" not null,
  started_at timestamptz not null,
  stopped_at timestamptz not null,
  concurrency integer not null,
  queues json not null,
  kinds json not null,
  stall json,
  constraint {{stopped_workers_pkey}} primary key (worker)
);

comment on table millrace.stopped_workers is 'Workers that stopped cleanly within the last day, for people and for explain.';
comment on column millrace.stopped_workers.worker is 'host:pid:random.';
comment on column millrace.stopped_workers.started_at is 'When it started.';
comment on column millrace.stopped_workers.stopped_at is 'When it stopped.';
comment on column millrace.stopped_workers.concurrency is 'As in its last report.';
comment on column millrace.stopped_workers.queues is 'As in its last report.';
comment on column millrace.stopped_workers.kinds is 'As in its last report.';
comment on column millrace.stopped_workers.stall is 'As in its last report.';
comment on index millrace.stopped_workers_pkey is 'By worker.';
