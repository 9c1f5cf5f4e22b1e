import { sqlQueueOf } from '../../core/stored-queue.ts'
import { RANGE_STEPS } from '../../core/time/time-ranges.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { fineSum, histogramSum } from '../events/rollup-statements.ts'
import { KNOWN_QUEUES } from '../inspect/group-statements.ts'
import type { RatesParams } from './rates-statements.ts'
import { exceeded, walked } from './stats-statements.ts'

// 90 days of rollups have 2 160 rows for each queue and kind, too many to read for each chart. So workers store the sums of
// each step that has ended, also for whole queues, whole kinds and everything. An empty name stands for all. The row with two
// empty names says whether a step was summed or sampled: if so, a missing row means 0.

const NOW = '$now::text::timestamptz'

/** The step in progress of each range. */
const RANGES = `(
    select r.every_ms, r.steps, l.length, date_bin(l.length, ${NOW}, 'epoch') as at
    from (values ${Object.values(RANGE_STEPS)
      .map(({ everyMs, steps }) => `(${everyMs}, ${steps})`)
      .join(', ')}) r (every_ms, steps)
    cross join lateral (select r.every_ms * interval '1 millisecond' as length) l
  )`

const COUNTS = 'enqueued, completed, failed, dead'

const SUMS = `sum(enqueued) as enqueued, sum(completed) as completed, sum(failed) as failed, sum(dead) as dead,
      array_to_string(${histogramSum('waits')}, ',') as waits,
      ${fineSum('fine_waits')} as fine_waits`

const HOUR_MS = 3_600_000
const SUM_TABLES = [
  ['rollup_minutes', `s.every_ms < ${HOUR_MS}`],
  ['rollup_hours', `s.every_ms >= ${HOUR_MS}`],
] as const

/** The rollups of the step `s`. Each count is in `rollups` or in the sums. Older releases stored each group as a queue. */
const rollupsOfStep = (end: string, condition = 'true'): string =>
  [...SUM_TABLES, ['rollups', 'true']]
    .map(
      ([table, hasStep]) => `
      select ${sqlQueueOf('r.queue')} as queue, r.kind, ${COUNTS}, r.waits, r.fine_waits, r.run_times, r.fine_run_times
      from millrace.${table} r
      where ${hasStep} and r.at >= s.at and r.at < ${end} and ${condition}`,
    )
    .join('\n      union all')

const overallRow = (column: string, step: string): string => `(
      select t.${column} from millrace.time_series t
      where t.every_ms = ${step}.every_ms and t.at = ${step}.at and t.queue = '' and t.kind = ''
    )`

const tryLock = (name: string): string =>
  `pg_try_advisory_xact_lock(hashtextextended('{{channel}} ${name}', 0))`

/** The largest backlogs that a sample stores, so that a queue for each customer does not fill the table. */
const MAX_SAMPLED_ROWS = 500

// One worker counts in each minute: the others find its row or its lock, and read no job. A second sample would only repeat
// the maximum.
export const sampleBacklog: Statement<{ now: string }, { sampled: number }> = statement(
  'sample_backlog',
  `
with recursive ${KNOWN_QUEUES},
ranges as materialized ${RANGES},
turn as materialized (
  select ${overallRow('due', 'm')} is null and ${tryLock('backlog')} as is_mine
  from (select every_ms, at from ranges order by every_ms limit 1) m
),
due as materialized (${walked('<=', 'true as is_due')}
  where (select is_mine from turn)
),
sample as materialized (
  select
    coalesce(d.queue, '') as queue, coalesce(d.kind, '') as kind, coalesce(sum(d.jobs), 0) as due,
    coalesce(bool_or(d.queue in (${exceeded('due')})), false) as has_more_due,
    count(*) over () > ${MAX_SAMPLED_ROWS} as is_cut
  from due d
  group by cube (d.queue, d.kind)
  order by 3 desc, 1, 2
  limit ${MAX_SAMPLED_ROWS}
),
stored as (
  insert into millrace.time_series as kept (every_ms, at, queue, kind, due, has_more_due, omits_due)
  select r.every_ms, r.at, s.queue, s.kind, s.due, s.has_more_due, s.is_cut and s.queue = '' and s.kind = ''
  from ranges r
  cross join sample s
  where (select is_mine from turn)
  order by 1, 2, 3, 4
  on conflict (every_ms, at, queue, kind) do update set
    due = greatest(kept.due, excluded.due),
    has_more_due = kept.has_more_due or excluded.has_more_due,
    omits_due = kept.omits_due or excluded.omits_due
  where kept.due is null or kept.due < excluded.due
    or kept.has_more_due < excluded.has_more_due or kept.omits_due < excluded.omits_due
  returning kept.at
)
select count(*)::int4 as sampled
from stored`,
)

// Sums the newest steps that have rollups and no sums yet, so the first passes after an upgrade sum the history. Clients write
// rollups with the present time; the delay allows for a clock that is behind. Steps of a minute are read from the rollups.
export const sumTimeSteps: Statement<{ max_steps: number }, { summed: number }> = statement(
  'sum_time_steps',
  `
with steps as materialized (
  select s.every_ms, s.at, s.length
  from (
    select r.every_ms, r.length, r.at - back * r.length as at
    from ${RANGES} r
    cross join generate_series(1, r.steps - 1) back
    where r.length > interval '1 minute'
  ) s
  where s.at + s.length < ${NOW} - interval '5 minutes'
    and case when ${overallRow('enqueued', 's')} is null then ${SUM_TABLES.map(
      ([table, hasStep]) => `(
      select true from millrace.${table} r
      where ${hasStep} and r.at >= s.at and r.at < s.at + s.length
      order by r.at limit 1
    )`,
    ).join(' or ')} end
    and (select ${tryLock('time steps')})
  order by s.at desc, s.every_ms
  limit $max_steps::int
),
stored as (
  insert into millrace.time_series (every_ms, at, queue, kind, ${COUNTS}, waits, fine_waits)
  select s.every_ms, s.at, c.*
  from steps s
  cross join lateral (
    select
      coalesce(r.queue, ''), coalesce(r.kind, ''),
      ${SUMS}
    from (${rollupsOfStep('s.at + s.length')}
    ) r
    group by cube (r.queue, r.kind)
  ) c
  order by 1, 2, 3, 4
  on conflict (every_ms, at, queue, kind) do update set
    (${COUNTS}, waits, fine_waits) =
    (excluded.enqueued, excluded.completed, excluded.failed, excluded.dead, excluded.waits, excluded.fine_waits)
)
select count(*)::int4 as summed
from steps`,
)

export const pruneTimeSeries: Statement<{ max_rows: number }, { pruned: number }> = statement(
  'prune_time_series',
  `
with old as materialized (
  select o.tid
  from ${RANGES} r
  cross join lateral (
    select t.ctid as tid
    from millrace.time_series t
    where t.every_ms = r.every_ms and t.at < r.at - r.steps * r.length
    order by t.at
    limit (select $max_rows::int)
    for update skip locked
  ) o
  limit $max_rows::int
),
deleted as (
  delete from millrace.time_series t
  where t.ctid = any (array(select tid from old))
  returning t.at
)
select count(*)::int4 as pruned
from deleted`,
)

export interface TimeStepRow {
  readonly enqueued: number
  readonly completed: number
  readonly failed: number
  readonly dead: number
  readonly waits: string | null
  readonly fine_waits: string | null
  /** Null if the step was read from its stored sums, which have no run times. */
  readonly run_times: string | null
  readonly fine_run_times: string | null
  /** Null: unknown. */
  readonly due: number | null
  readonly has_more_due: boolean
}

export type TimeSeriesParams = RatesParams & {
  /** Empty: all. */
  readonly queue: string
  readonly kind: string
}

const IS_CHOSEN = `$queue::text in ('', ${sqlQueueOf('r.queue')}) and $kind::text in ('', r.kind)`

// One row for each step. A step without sums is read from the rollups. What a client with a fast clock counted belongs to
// the last step.
export const timeSeries: Statement<TimeSeriesParams, TimeStepRow> = statement(
  'time_series',
  `
with steps as materialized (
  select s.*, ${overallRow('enqueued', 's')} is not null as is_summed
  from (
    select
      $every_ms::int as every_ms, b.at,
      case when n < $last_step::int then b.at + l.length else 'infinity' end as ends_at
    from (select $every_ms::int * interval '1 millisecond' as length) l
    cross join generate_series(0, $last_step::int) n
    cross join lateral (select $from::text::timestamptz + n * l.length as at) b
  ) s
)
select
  ${['enqueued', 'completed', 'failed', 'dead']
    .map((name) => `coalesce(t.${name}, c.${name}, 0)::float8 as ${name}`)
    .join(',\n  ')},
  coalesce(t.waits, c.waits) as waits,
  coalesce(t.fine_waits, c.fine_waits) as fine_waits,
  case when not s.is_summed then c.run_times end as run_times, c.fine_run_times,
  coalesce(t.due, case when o.due is not null and not o.omits_due then 0 end) as due,
  coalesce(t.has_more_due, false) as has_more_due
from steps s
left join lateral (
  select t.* from millrace.time_series t
  where t.every_ms = s.every_ms and t.at = s.at and t.queue = $queue::text and t.kind = $kind::text
  limit 1
) t on true
left join lateral (
  select t.due, t.omits_due from millrace.time_series t
  where t.every_ms = s.every_ms and t.at = s.at and t.queue = '' and t.kind = ''
  limit 1
) o on true
cross join lateral (
  select
    ${SUMS},
    array_to_string(${histogramSum('run_times')}, ',') as run_times,
    ${fineSum('fine_run_times')} as fine_run_times
  from (${rollupsOfStep('s.ends_at', `not s.is_summed\n        and ${IS_CHOSEN}`)}
  ) r
) c
order by s.at`,
)
