-- compatible-from: 1
--
-- Earlier releases neither write nor sum these columns, so the coarse histograms stay, and remain complete.

alter table millrace.rollups
  add column if not exists fine_run_times text,
  add column if not exists fine_waits text;

comment on column millrace.rollups.fine_run_times is 'run_times in narrower buckets, for percentiles: 100 * count + bucket, separated by commas. It lacks what older releases counted or summed.';
comment on column millrace.rollups.fine_waits is 'The same for waits.';
