import { sum } from '../../core/numbers.ts'
import { checkOptions } from '../../core/options.ts'
import type { Clock } from '../../core/time/clock.ts'
import { increase, readHistogram } from '../../core/time/duration-buckets.ts'
import type { Histogram } from '../../core/time/duration-buckets.ts'
import { percentilesOf } from '../../core/time/percentiles.ts'
import type { Percentiles } from '../../core/time/percentiles.ts'
import { firstStepAt } from '../../core/time/time-ranges.ts'
import { checkDuration } from '../../core/time/duration.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { dateFrom, instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import { documentOf } from '../inspect/records.ts'
import { jobRates, jobRatesByHour } from './rates-statements.ts'
import type { RateStep } from './rates-statements.ts'

/** Options for `mill.jobs.rates`. */
export interface RatesOptions {
  /** The period to cover, at most 90 days. Default: `'1h'`. */
  last?: DurationInput | undefined
  /**
   * The length of an interval: whole minutes, or whole hours if `last` is more than 6 hours.
   * Intervals of whole hours are fast to read, even with hundreds of queues. Default: the shortest
   * of `'1m'`, `'5m'`, `'1h'`, `'6h'` and `'1d'` that results in at most 100 intervals.
   */
  every?: DurationInput | undefined
}

/** Counts per interval, oldest first. The last interval is still in progress. */
export interface RateSeries {
  readonly enqueued: readonly number[]
  /** Runs that completed. */
  readonly completed: readonly number[]
  /** Runs that failed, whether or not the job is retried. Includes lost runs. */
  readonly failed: readonly number[]
  /** Jobs that died, including those that expired before they ran. */
  readonly dead: readonly number[]
  /** Runs whose lease expired, because their worker died or lost its connection. */
  readonly lost: readonly number[]
  /** Runs whose time was measured: all that ended, except lost ones. */
  readonly timedRuns?: readonly number[]
  /** The sum of their run times. */
  readonly totalRunMs?: readonly number[]
  /** All runs that ended, over the whole period. That includes those that paused, or were suspended at a wait. */
  readonly runs?: number
  /** How long handlers ran, over the whole period. Null if nothing was measured. */
  readonly runMs: Percentiles | null
  /**
   * How long jobs were due before they ran, over the whole period. Null if nothing was measured.
   */
  readonly waitMs: Percentiles | null
}

/** The result of `mill.jobs.rates`: throughput and latency, in total and by queue and kind. */
export interface Rates {
  /** When the first interval begins: a multiple of `everyMs` since 1970, in UTC. */
  readonly from: Date
  readonly to: Date
  /** The length of an interval, in milliseconds. */
  readonly everyMs: number
  readonly total: RateSeries
  /** The series of each queue and kind, sorted by both. Those without activity are omitted. */
  readonly kinds: readonly (RateSeries & { readonly queue: string; readonly kind: string })[]
}

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR
const MAX_PERIOD_MS = 90 * DAY
/** With a thousand queues and kinds, the minutes of a whole day take longer than a statement may. */
const MAX_PERIOD_BY_MINUTE_MS = 6 * HOUR
const STEPS = [MINUTE, 5 * MINUTE, HOUR, 6 * HOUR, DAY]
const MAX_DEFAULT_STEPS = 100
const MAX_STEPS = 1_440

export async function readRates(
  options: RatesOptions,
  runner: Runner,
  clock: Clock,
): Promise<Rates> {
  const { lastMs, everyMs } = readRatesOptions(options)
  const to = clock.now()
  const steps = Math.ceil(lastMs / everyMs)
  const from = firstStepAt({ everyMs, steps }, to)
  const rows = await runner.run(everyMs % HOUR === 0 ? jobRatesByHour : jobRates, {
    from: instantText(from),
    every_ms: everyMs,
    last_step: steps - 1,
  })
  const all = emptySteps(steps)
  const runTimes = readHistogram(null, null)
  const waits = readHistogram(null, null)
  const kinds = rows.map((row) => {
    const own = emptySteps(steps)
    for (const step of documentOf<readonly RateStep[]>(row.steps)) {
      add(step, own)
      add(step, all)
    }
    const ofRuns = readHistogram(row.run_times, row.fine_run_times)
    const ofWaits = readHistogram(row.waits, row.fine_waits)
    readHistogram(row.run_times, row.fine_run_times, runTimes)
    readHistogram(row.waits, row.fine_waits, waits)
    const { queue, kind } = row
    return {
      queue,
      kind,
      ...own,
      runs: countRuns(own, ofRuns),
      runMs: percentilesOf(ofRuns),
      waitMs: percentilesOf(ofWaits),
    }
  })
  const total = {
    ...all,
    runs: countRuns(all, runTimes),
    runMs: percentilesOf(runTimes),
    waitMs: percentilesOf(waits),
  }
  return { from: dateFrom(from), to: dateFrom(to), everyMs, total, kinds }
}

/** Clients before migration 0016 wrote no histogram. */
function countRuns({ completed, failed, lost }: Steps, { coarse }: Histogram): number {
  return Math.max(sum(completed) + sum(failed), sum(coarse) + sum(lost))
}

function readRatesOptions(options: RatesOptions): { lastMs: number; everyMs: number } {
  checkOptions('rates', options, ['last', 'every'])
  const { last = HOUR, every } = options
  const lastMs = checkDuration('last', last, { max: MAX_PERIOD_MS })
  const unit = lastMs > MAX_PERIOD_BY_MINUTE_MS ? HOUR : MINUTE
  const defaultEveryMs =
    STEPS.find((step) => step >= unit && lastMs / step <= MAX_DEFAULT_STEPS) ?? DAY
  const everyMs =
    every === undefined ? defaultEveryMs : checkDuration('every', every, { max: MAX_PERIOD_MS })
  if (everyMs % unit !== 0) {
    throw new InvalidOptionError('every', every, unit === HOUR ? WHOLE_HOURS : WHOLE_MINUTES)
  }
  if (lastMs / everyMs > MAX_STEPS) throw new InvalidOptionError('every', every, TOO_MANY)
  return { lastMs, everyMs }
}

const WHOLE_MINUTES = "a step must be whole minutes. Write it like '1m' or '5m'."
const WHOLE_HOURS =
  "a step must be whole hours if `last` is more than 6 hours. Write it like '1h' or '1d'."
const TOO_MANY = `that results in more than ${MAX_STEPS} steps. Pass a longer step.`

/** In the order of `RateStep`. */
const COUNTS = [
  'enqueued',
  'completed',
  'failed',
  'dead',
  'lost',
  'timedRuns',
  'totalRunMs',
] as const

type Steps = Readonly<Record<(typeof COUNTS)[number], number[]>>

function emptySteps(steps: number): Steps {
  const zeros = (): number[] => Array.from({ length: steps }, () => 0)
  return {
    enqueued: zeros(),
    completed: zeros(),
    failed: zeros(),
    dead: zeros(),
    lost: zeros(),
    timedRuns: zeros(),
    totalRunMs: zeros(),
  }
}

function add([step, ...counts]: RateStep, steps: Steps): void {
  for (const [index, name] of COUNTS.entries()) increase(steps[name], step, counts[index] ?? 0)
}
