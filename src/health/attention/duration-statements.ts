import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { fineSum, histogramSum } from '../../jobs/events/rollup-statements.ts'

/** A run or a wait needs attention if it is this many times as long as usual. */
export const MAX_TIMES_USUAL = 10
export const MAX_LONG_RUNS = 1_000

export interface LongRunRow {
  readonly job_id: string
  readonly kind: string
  readonly worker: string
  readonly started_at: number
  readonly has_progress: boolean
  /** The schedule that skips its times while this job runs. */
  readonly schedule: string | null
}

/** Up to 1 000 runs that began before then, first the oldest of each kind. */
export const longRuns: Statement<{ before: string }, LongRunRow> = statement(
  'long_runs',
  `
with runs as materialized (
  select l.job_id, l.kind, l.worker, l.started_at, l.progress_done is not null as has_progress
  from millrace.leases l
  where l.started_at < $before::text::timestamptz and l.lease_ends_at > $now::text::timestamptz
  order by row_number() over (partition by l.kind order by l.started_at, l.job_id)
  limit ${MAX_LONG_RUNS}
)
select
  r.job_id, r.kind, r.worker, (extract(epoch from r.started_at) * 1000)::float8 as started_at, r.has_progress,
  (
    select s.schedule
    from millrace.schedules s
    where s.schedule = (select j.schedule from millrace.jobs j where j.id = r.job_id)
      and r.job_id = any (s.earlier_job_ids || s.last_job_id) and s.skips_overlap and s.paused_at is null
  ) as schedule
from runs r
order by r.started_at, r.job_id`,
)

export interface RunTimesRow {
  readonly kind: string
  /** The mean of its slowest hour. */
  readonly mean_ms: number
  /** For `readHistogram`. */
  readonly run_times: string
  readonly fine_run_times: string | null
}

/** How long the runs of these kinds took. Kinds with too few completed runs are left out. */
export const runTimes: Statement<{ kinds: string; since: string; min_runs: number }, RunTimesRow> =
  statement(
    'run_times',
    `
select
  r.kind, coalesce(max(r.run_ms::float8 / (r.completed + r.failed)) filter (where r.completed > 0), 0) as mean_ms,
  array_to_string(${histogramSum('run_times')}, ',') as run_times, ${fineSum('fine_run_times')} as fine_run_times
from (
  select at, kind, completed, failed, run_ms, run_times, fine_run_times from millrace.rollups
  union all
  select at, kind, completed, failed, run_ms, run_times, fine_run_times from millrace.rollup_hours
) r
where r.at > $since::text::timestamptz
  and r.kind = any (array(select json_array_elements_text($kinds::text::json)))
group by r.kind
having sum(r.completed) >= $min_runs::int`,
  )
