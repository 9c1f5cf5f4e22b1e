-- compatible-from: 1
--
-- What the charts show. The sums are derived from the tables of rollups, so they include what earlier releases counted.

create table millrace.time_series (
  every_ms integer not null,
  at timestamptz not null,
  queue text collate "C" not null,
  kind text collate "C" not null,
  enqueued bigint,
  completed bigint,
  failed bigint,
  dead bigint,
  waits text,
  fine_waits text,
  due integer,
  has_more_due boolean not null default false,
  omits_due boolean not null default false,
  constraint {{time_series_pkey}} primary key (every_ms, at, queue, kind)
);

comment on table millrace.time_series is 'Sums of rollups and samples of the backlog, for each step of the charts (sum_time_steps, sample_backlog, prune_time_series).';
comment on column millrace.time_series.every_ms is 'The length of the step. Each range of the charts has its own.';
comment on column millrace.time_series.at is 'When the step began.';
comment on column millrace.time_series.queue is 'The queue. Empty: all queues.';
comment on column millrace.time_series.kind is 'The kind. Empty: all kinds.';
comment on column millrace.time_series.enqueued is 'Jobs enqueued. Null, like the other sums: nothing happened, or the step is not summed yet.';
comment on column millrace.time_series.completed is 'Runs that completed.';
comment on column millrace.time_series.failed is 'Runs that failed.';
comment on column millrace.time_series.dead is 'Jobs that died.';
comment on column millrace.time_series.waits is 'The coarse histogram of waits, separated by commas.';
comment on column millrace.time_series.fine_waits is 'The fine histogram of waits, as in rollups.';
comment on column millrace.time_series.due is 'The highest sample of due jobs. Null: none was due, or no sample was taken.';
comment on column millrace.time_series.has_more_due is 'A sample stopped counting at its limit.';
comment on column millrace.time_series.omits_due is 'In the row of all queues and kinds: a sample left out the smallest backlogs.';
comment on index millrace.time_series_pkey is 'By step, for time_series and pruning.';
