import { checkInteger, checkOptions } from '../core/options.ts'
import type { RawOptions } from '../core/options.ts'
import type { DurationInput } from '../core/time/duration.ts'
import { checkInstant, isTime } from '../core/time/instant.ts'
import { asRefusal } from '../core/refusal.ts'
import type { OneOf } from '../core/one-of.ts'
import type { TimeInput } from '../core/time/instant.ts'
import type { TemporalDuration } from '../core/time/temporal.ts'
import { MAX_INT4 } from '../database/statement.ts'
import { InvalidOptionError } from '../errors.ts'
import type { EnqueueDedup } from '../jobs/define/dedup-options.ts'
import type { InputOf, JobKind } from '../jobs/define/kind.ts'
import { usesRecordScope } from '../jobs/define/record-keep.ts'
import type { StampedOptions } from '../jobs/define/stamped-options.ts'
import type { EnqueueOptions } from '../jobs/define/options.ts'
import { replacesDefaultRetry } from '../jobs/define/policy.ts'
import { readOptions, STAMPED_OPTIONS } from '../jobs/define/stamped-options.ts'
import type { CatchUp } from './record.ts'
import { readTiming } from './time/timing.ts'
import type { Timing } from './time/timing.ts'

/**
 * Options for `mill.schedule`: when it fires, which job it enqueues, and job options like those of
 * `enqueue`. Pass `cron` or `every`.
 *
 * - `cron`: 5 fields (minute, hour, day, month, weekday), or 6 with seconds first. Fields accept
 *   lists, ranges, steps, names, `L`, `W` and `#`. Or one of `@hourly`, `@daily`, `@weekly`,
 *   `@monthly`, `@yearly`. `timezone` is an IANA name, by default UTC.
 * - `every`: a duration of at least 100 ms, counted from `startAt` or the registration.
 *   `cron: '@every 5m'` means the same. With a time zone, whole days and weeks keep the local time
 *   of the start. Months, such as `'1mo'`, also keep its day: 31 January, 28 February, 31 March.
 *   Hours and smaller units always count real time.
 */
export type ScheduleOptions<K extends JobKind> = OneOf<
  | { cron: string; timezone?: string | undefined }
  | { every: DurationInput }
  | { every: `${number}${'d' | 'w' | 'mo'}` | TemporalDuration; timezone?: string | undefined }
> &
  Omit<StampedOptions, 'expires'> & {
    /** The kind of job to enqueue. */
    kind: K
    /**
     * When a new schedule starts. With `every`, it fires at this time, and the interval counts from
     * it. With `cron`, it fires at the first match at or after it. A date more than a minute ago
     * only anchors the times, and gets no job. Later registrations can move the start until the
     * schedule has fired, and a future one throws after its end. A `ZonedDateTime` also supplies
     * the time zone. Default: the first regular time after the registration.
     */
    startAt?: TimeInput | undefined
    /** The last time that may get a job. The schedule stays listed after its end. Default: none. */
    endAt?: TimeInput | undefined
    /**
     * The schedule ends when it has created this many jobs. Skipped times, retries and `runNow` do
     * not count, and registering it again keeps the count. Default: no limit.
     */
    maxJobs?: number | undefined
    /**
     * How long after the schedule fires a job may stay pending before it is dead. Default: no
     * limit.
     */
    expires?: DurationInput | undefined
    /**
     * The deduplication key of the jobs, or `{ key, scope, due }`. Default: the kind's settings.
     * The scope `'record'` is refused, also if it is the kind's, because all times have one key.
     */
    dedup?: Exclude<EnqueueDedup, { scope: 'record' }> | undefined
    /**
     * What to do about fire times that were missed while no worker was running.
     *
     * - `'last'` (the default): enqueue a job for the latest one.
     * - `'skip'`: enqueue none, unless one is at most 60 seconds late.
     * - `{ all: n }`: enqueue a job for each of the latest `n`, from 1 to 1 000.
     */
    catchUp?: CatchUp | undefined
    /**
     * Whether the schedule fires while its last job is pending or running.
     *
     * - `'skip'`: it does not. For a sweep, where the next job makes up for a missed one.
     * - `'allow'`: it does. For a handler that needs every time.
     *
     * Required if the schedule can fire twice within seven hours, unless it has `catchUp: { all }`,
     * or it or its kind has a dedup key, or a `retry` with `failures` or `backoff`. Otherwise the
     * default is `'allow'`, but `'skip'` if the jobs have a dedup key with no `scope`, `throttle` or
     * `debounce`, and `merge` is `'replace'`.
     */
    overlap?: 'allow' | 'skip' | undefined
  } & (undefined extends InputOf<K>
    ? { input?: NoInfer<InputOf<K>> }
    : { input: NoInfer<InputOf<K>> })

/** The validated options. Those of the job are checked with the job. */
export interface ScheduleSettings {
  readonly timing: Timing
  readonly startAt: number | null
  readonly endAt: number | null
  readonly maxJobs: number | null
  /** Checked later, when the job is prepared. */
  readonly input: unknown
  readonly stamped: EnqueueOptions
  /** The call replaces the default retry. */
  readonly setsRetry: boolean
  readonly catchUp: number
  /** `catchUp` is `{ all }`. The number does not show that for `{ all: 1 }`. */
  readonly catchesUpAll: boolean
  readonly skipsOverlap: boolean | undefined
}

/**
 * Throws `InvalidOptionError` for unknown options and values out of range. Bad input cannot make it
 * slow.
 */
export function readScheduleOptions(options: object): ScheduleSettings {
  const checked = checkOptions('schedule()', options, KNOWN_OPTIONS)
  return {
    timing: readTiming(checked),
    startAt: readDate('startAt', checked['startAt']),
    endAt: readEndAt(checked['endAt']),
    maxJobs: readMaxJobs(checked['maxJobs']),
    input: checked['input'],
    stamped: stampedIn(checked),
    setsRetry: replacesDefaultRetry(readOptions({ retry: checked['retry'] })),
    catchUp: readCatchUp(checked['catchUp']),
    catchesUpAll: typeof checked['catchUp'] === 'object',
    skipsOverlap: readOverlap(checked['overlap']),
  }
}

const JOB_OPTIONS: readonly string[] = ['dedup', ...STAMPED_OPTIONS]
const KNOWN_OPTIONS: readonly string[] = [
  'cron',
  'every',
  'timezone',
  'startAt',
  'endAt',
  'maxJobs',
  'kind',
  'input',
  'catchUp',
  'overlap',
  ...JOB_OPTIONS,
]
const MAX_CATCH_UP = 1_000
const MAX_DATE_MS = Date.UTC(10_000, 0) - 1
const MIN_END_MS = Date.UTC(2_000, 0)

function readDate(option: string, value: unknown): number | null {
  if (value === undefined) return null
  if (value === null)
    throw new InvalidOptionError(option, value, 'it must be a Date. For none, pass undefined.')
  const time = checkInstant(option, value)
  if (time <= MAX_DATE_MS) return time
  const advice = 'it is after the year 9999. A Date is created from milliseconds.'
  throw new InvalidOptionError(option, value, advice)
}

// A past end is accepted, because the application registers it at each start. One in 1970 would hide a wrong unit.
function readEndAt(value: unknown): number | null {
  const endAt = readDate('endAt', value)
  if (endAt === null || endAt >= MIN_END_MS) return endAt
  const advice = 'it is before the year 2000. A Date is created from milliseconds, not seconds.'
  throw new InvalidOptionError('endAt', value, advice)
}

function readMaxJobs(value: unknown): number | null {
  if (value === undefined) return null
  const advice = 'expected a positive integer. Leave it out for no limit.'
  return checkInteger('maxJobs', value, { min: 1, max: MAX_INT4, advice })
}

function stampedIn(checked: RawOptions): EnqueueOptions {
  if (isTime(checked['expires'])) throw expiresDateError(checked['expires'])
  // Here already, or the error would first ask for a `keep` that cures nothing.
  if (usesRecordScope(null, checked['dedup'])) throw recordScopeError()
  // Checked when the job is prepared, like the options of `enqueue`.
  return Object.fromEntries(JOB_OPTIONS.map((option) => [option, checked[option]]))
}

/** Also thrown when the kind itself has that scope. */
export function recordScopeError(): InvalidOptionError {
  const rule =
    "all times of a schedule have one key, so none would get a job while the record of the first is stored. Each time already gets only one job, so the schedule needs no key. If its kind has one, give the schedule dedup: { scope: 'live' }, which drops a time only while a job of the key is unfinished. If no time may be dropped, schedule a kind without a key."
  return asRefusal(
    'record-scope-in-schedule',
    new InvalidOptionError('dedup.scope', 'record', rule),
  )
}

/** Also thrown when the kind itself has a date in `expires`. */
export function expiresDateError(value: unknown): InvalidOptionError {
  return new InvalidOptionError(
    'expires',
    value,
    'expected a duration: how long each job may wait. After a date, all later jobs would expire at once.',
  )
}

function readCatchUp(catchUp: unknown): number {
  if (catchUp === undefined || catchUp === 'last') return 1
  if (catchUp === 'skip') return 0
  if (typeof catchUp === 'object' && catchUp !== null) {
    return readAll(checkOptions('catchUp', catchUp, ['all'])['all'])
  }
  throw new InvalidOptionError('catchUp', catchUp, "expected 'skip', 'last' or { all: 10 }")
}

function readAll(all: unknown): number {
  const advice = `expected an integer from 1 to ${MAX_CATCH_UP}, or 'skip' for none.`
  return checkInteger('catchUp.all', all, { min: 1, max: MAX_CATCH_UP, advice })
}

function readOverlap(overlap: unknown): boolean | undefined {
  if (overlap === undefined) return undefined
  if (overlap === 'allow' || overlap === 'skip') return overlap === 'skip'
  throw new InvalidOptionError('overlap', overlap, "expected 'allow' or 'skip'")
}
