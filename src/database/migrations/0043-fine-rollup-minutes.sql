-- compatible-from: 1
--
-- Each table of rollups has its own migration, because statements lock them in different orders.

alter table millrace.rollup_minutes
  add column if not exists fine_run_times text,
  add column if not exists fine_waits text;

comment on column millrace.rollup_minutes.fine_run_times is 'run_times in narrower buckets, for percentiles: 100 * count + bucket, separated by commas. It lacks what older releases counted or summed.';
comment on column millrace.rollup_minutes.fine_waits is 'The same for waits.';
