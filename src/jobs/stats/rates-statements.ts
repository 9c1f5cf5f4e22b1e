import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import {
  COUNTED,
  FINE,
  fineSum,
  histogramCount,
  histogramSum,
  SUMS,
} from '../events/rollup-statements.ts'
import { sqlQueueOf } from '../../core/stored-queue.ts'

/** What happened to the jobs of a queue and kind. */
export interface RateRow {
  readonly queue: string
  readonly kind: string
  /** A JSON array of `RateStep`: the steps in which something happened. */
  readonly steps: string
  /** The counts of the histogram, separated by commas. */
  readonly run_times: string
  readonly waits: string
  /** Packed. Null: nothing was counted in fine buckets. */
  readonly fine_run_times: string | null
  readonly fine_waits: string | null
}

/** The first step is 0, the oldest. */
export type RateStep = readonly [
  step: number,
  enqueued: number,
  completed: number,
  failed: number,
  dead: number,
  lost: number,
  timedRuns: number,
  totalRunMs: number,
]

export type RatesParams = {
  readonly from: string
  readonly every_ms: number
  readonly last_step: number
}

// In rollups that an older release stored, each group is a queue.
const QUEUE = sqlQueueOf('queue')

// `sum_rollups` moves rows from `rollups` to the sums in one statement, so each count is in one of the two tables. A
// client's clock can be a little ahead. What it counted belongs to the last step.
const ratesOf = (sums: string): string => `
select
  s.queue, s.kind,
  json_agg(json_build_array(
    s.step, s.enqueued, s.completed, s.failed, s.dead, s.lost, ${histogramCount('s.run_times')}, s.run_ms
  ))::text as steps,
  array_to_string(${histogramSum('run_times')}, ',') as run_times,
  array_to_string(${histogramSum('waits')}, ',') as waits,
  ${fineSum('fine_run_times')} as fine_run_times,
  ${fineSum('fine_waits')} as fine_waits
from (
  select
    queue, kind, step,
    ${SUMS},
    string_agg(fine_run_times, ',') as fine_run_times, string_agg(fine_waits, ',') as fine_waits
  from (
    select
      ${QUEUE} as queue, kind, ${COUNTED}, ${FINE},
      least(
        $last_step::int,
        floor(extract(epoch from at - $from::text::timestamptz) * 1000 / $every_ms::float8)
      )::int4 as step
    from (
      select at, queue, kind, ${COUNTED}, ${FINE}
      from millrace.${sums}
      where at >= $from::text::timestamptz
      union all
      select at, queue, kind, ${COUNTED}, ${FINE}
      from millrace.rollups
      where at >= $from::text::timestamptz
    ) counted
  ) stepped
  group by queue, kind, step
) s
group by s.queue, s.kind
order by s.queue, s.kind`

export const jobRates: Statement<RatesParams, RateRow> = statement(
  'job_rates',
  ratesOf('rollup_minutes'),
)

export const jobRatesByHour: Statement<RatesParams, RateRow> = statement(
  'job_rates_by_hour',
  ratesOf('rollup_hours'),
)

/** All counts of a queue and kind since the first one. */
export interface TotalsRow {
  readonly queue: string
  readonly kind: string
  readonly enqueued: number
  readonly completed: number
  readonly failed: number
  readonly dead: number
  readonly lost: number
  readonly step_failures: number
  readonly run_ms: number
  readonly wait_ms: number
  readonly run_times: string
  readonly waits: string
}

// Queues and kinds that were seen first keep their names, so that the sum of the others never falls.
export const jobTotals: Statement<{ most: number; other: string }, TotalsRow> = statement(
  'job_totals',
  `
with counts as (
  select
    min(id) as id, queue, kind, sum(step_failures) as step_failures,
    ${SUMS}
  from (
    select id, ${QUEUE} as queue, kind, step_failures, ${COUNTED}
    from millrace.totals
    union all
    select null, ${QUEUE}, kind, 0, ${COUNTED}
    from millrace.rollups
  ) counted
  group by queue, kind
),
labelled as (
  select
    case when number <= $most::int then queue else $other::text end as queue,
    case when number <= $most::int then kind else $other::text end as kind,
    step_failures, ${COUNTED}
  from (
    select *, row_number() over (order by id nulls last, queue, kind) as number
    from counts
  ) numbered
)
select
  queue, kind,
  sum(enqueued)::float8 as enqueued,
  sum(completed)::float8 as completed,
  sum(failed)::float8 as failed,
  sum(dead)::float8 as dead,
  sum(lost)::float8 as lost,
  sum(step_failures)::float8 as step_failures,
  sum(run_ms)::float8 as run_ms,
  sum(wait_ms)::float8 as wait_ms,
  array_to_string(${histogramSum('run_times')}, ',') as run_times,
  array_to_string(${histogramSum('waits')}, ',') as waits
from labelled
group by queue, kind
order by queue, kind`,
)
