import { checkName } from '../../core/names.ts'
import { checkOptions } from '../../core/options.ts'
import type { Clock } from '../../core/time/clock.ts'
import { readHistogram } from '../../core/time/duration-buckets.ts'
import { dateFrom, instantText } from '../../core/time/instant-text.ts'
import { percentilesOf } from '../../core/time/percentiles.ts'
import type { Percentiles } from '../../core/time/percentiles.ts'
import { firstStepAt, RANGE_STEPS, TIME_RANGES } from '../../core/time/time-ranges.ts'
import type { TimeRange } from '../../core/time/time-ranges.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { Count } from './stats.ts'
import { timeSeries } from './time-series-statements.ts'
import type { TimeStepRow } from './time-series-statements.ts'

/** Options for `mill.jobs.timeSeries`. */
export interface TimeSeriesOptions {
  /**
   * The period to cover. It determines the length of an interval, from a minute to a day. Default:
   * `'1h'`.
   */
  last?: TimeRange | undefined
  /** Only this queue, with its groups. Default: all. */
  queue?: string | undefined
  /** Only the kind with this name. Default: all. */
  kind?: string | undefined
}

/** One interval of a time series. */
export interface TimeStep {
  readonly enqueued: number
  /** Runs that completed. */
  readonly completed: number
  /** Runs that failed, whether or not the job is retried. */
  readonly failed: number
  /** Jobs that died. */
  readonly dead: number
  /** How long jobs were due before they started in this interval. Null if none started. */
  readonly waitMs: Percentiles | null
  /** How long the runs took that ended in this interval. Only for `last: '1h'`, and absent if none ended. */
  readonly runMs?: Percentiles
  /**
   * The highest count of due jobs. Workers count them once a minute. Null if it is unknown, for
   * example because no worker ran.
   */
  readonly backlog: Count | null
}

/** The result of `mill.jobs.timeSeries`. */
export interface TimeSeries {
  /** When the first interval begins: a multiple of `everyMs` since 1970, in UTC. */
  readonly from: Date
  readonly to: Date
  /** The length of an interval, in milliseconds. */
  readonly everyMs: number
  /** The intervals, oldest first. The last one is still in progress. */
  readonly steps: readonly TimeStep[]
}

export async function readTimeSeries(
  options: TimeSeriesOptions,
  runner: Runner,
  clock: Clock,
): Promise<TimeSeries> {
  checkOptions('timeSeries', options, ['last', 'queue', 'kind'])
  const { last = '1h', queue, kind } = options
  if (!TIME_RANGES.includes(last))
    throw new InvalidOptionError('last', last, `expected one of ${TIME_RANGES.join(', ')}.`)
  const range = RANGE_STEPS[last]
  const to = clock.now()
  const from = firstStepAt(range, to)
  const rows = await runner.run(timeSeries, {
    from: instantText(from),
    every_ms: range.everyMs,
    last_step: range.steps - 1,
    queue: queue === undefined ? '' : checkName('queue', queue),
    kind: kind === undefined ? '' : checkName('kind', kind),
  })
  const steps = rows.map((row) => toTimeStep(row, last === '1h'))
  return { from: dateFrom(from), to: dateFrom(to), everyMs: range.everyMs, steps }
}

function toTimeStep(row: TimeStepRow, hasRunTimes: boolean): TimeStep {
  const { enqueued, completed, failed, dead, due } = row
  const runMs = hasRunTimes ? percentilesOf(readHistogram(row.run_times, row.fine_run_times)) : null
  return {
    enqueued,
    completed,
    failed,
    dead,
    waitMs: percentilesOf(readHistogram(row.waits, row.fine_waits)),
    ...(runMs !== null && { runMs }),
    backlog: due === null ? null : { value: due, exact: !row.has_more_due },
  }
}
