import type { Duration } from '../core/time/duration.ts'
import { checkOptions } from '../core/names.ts'
import type { RawOptions } from '../core/names.ts'
import type { OneOf } from '../core/one-of.ts'
import { InvalidOptionError } from '../errors.ts'
import type { EnqueueDedup } from '../jobs/define/dedup-options.ts'
import type { InputOf, JobKind } from '../jobs/define/kind.ts'
import type { StampedOptions } from '../jobs/define/stamped-options.ts'
import type { EnqueueOptions } from '../jobs/define/options.ts'
import { STAMPED_OPTIONS } from '../jobs/define/stamped-options.ts'
import type { CatchUp } from './record.ts'
import { readTiming } from './time/timing.ts'
import type { Timing } from './time/timing.ts'

/**
 * Options of `mill.schedule`: when it fires, which job it enqueues, and options of the job as for
 * `enqueue`. Pass `cron` or `every`.
 *
 * - `cron`: 5 fields (minute, hour, day, month, weekday), or 6 with seconds first. Fields take
 *   lists, ranges, steps, names, `L`, `W` and `#`. Or one of `@hourly`, `@daily`, `@weekly`,
 *   `@monthly`, `@yearly`. `timezone` is an IANA name, by default UTC.
 * - `every`: a duration of at least 100 ms, counted from the registration. `cron: '@every 5m'`
 *   means the same.
 */
export type ScheduleOptions<K extends JobKind> = OneOf<
  { cron: string; timezone?: string | undefined } | { every: Duration }
> &
  Omit<StampedOptions, 'expires'> & {
    kind: K
    /** How long a job may wait after the schedule fired. Then it is dead. Default: no limit. */
    expires?: Duration | undefined
    /** The dedup key of the jobs, or `{ key, scope, due }`. Default: those of the kind. */
    dedup?: EnqueueDedup | undefined
    /**
     * What happens to the times that passed while no worker ran.
     *
     * - `'last'` (the default): the latest one gets a job.
     * - `'skip'`: none gets a job, except one that is at most 10 s late.
     * - `{ all: n }`: the latest `n` get a job each, with `n` from 1 to 1 000.
     */
    catchUp?: CatchUp | undefined
    /**
     * With `'skip'`, the schedule does not fire while its last job is pending or running. Default
     * `'allow'`.
     */
    overlap?: 'allow' | 'skip' | undefined
  } & (undefined extends InputOf<K>
    ? { input?: NoInfer<InputOf<K>> }
    : { input: NoInfer<InputOf<K>> })

/** The validated options. Those of the job are checked with the job. */
export interface ScheduleSettings {
  readonly timing: Timing
  /** Checked later, when the job is prepared. */
  readonly input: unknown
  readonly stamped: EnqueueOptions
  readonly catchUp: number
  readonly skipsOverlap: boolean
}

/**
 * Throws `InvalidOptionError` for unknown options and values out of range. Bad input cannot make it
 * slow.
 */
export function readScheduleOptions(options: object): ScheduleSettings {
  const checked = checkOptions('schedule()', options, KNOWN_OPTIONS)
  return {
    timing: readTiming(checked),
    input: checked['input'],
    stamped: stampedIn(checked),
    catchUp: readCatchUp(checked['catchUp']),
    skipsOverlap: readOverlap(checked['overlap']),
  }
}

const JOB_OPTIONS: readonly string[] = ['dedup', ...STAMPED_OPTIONS]
const KNOWN_OPTIONS: readonly string[] = [
  'cron',
  'every',
  'timezone',
  'kind',
  'input',
  'catchUp',
  'overlap',
  ...JOB_OPTIONS,
]
const MAX_CATCH_UP = 1_000

function stampedIn(checked: RawOptions): EnqueueOptions {
  if (checked['expires'] instanceof Date) throw expiresDateError(checked['expires'])
  // Checked when the job is prepared, like the options of `enqueue`.
  return Object.fromEntries(JOB_OPTIONS.map((option) => [option, checked[option]]))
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
  if (typeof all === 'number' && Number.isInteger(all) && all >= 1 && all <= MAX_CATCH_UP) {
    return all
  }
  throw new InvalidOptionError(
    'catchUp.all',
    all,
    `expected an integer from 1 to ${MAX_CATCH_UP}, or 'skip' for none.`,
  )
}

function readOverlap(overlap: unknown): boolean {
  if (overlap === undefined || overlap === 'allow') return false
  if (overlap === 'skip') return true
  throw new InvalidOptionError('overlap', overlap, "expected 'allow' or 'skip'")
}
