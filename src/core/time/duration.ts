import ms from 'ms'
import { InvalidOptionError } from '../../errors.ts'
import { asRefusal } from '../refusal.ts'
import { isTemporalDuration, temporalMilliseconds, temporalProblemOf } from './temporal.ts'
import type { TemporalDuration } from './temporal.ts'

/** The unit of a `Duration`: milliseconds, seconds, minutes, hours, days or weeks. */
export type Unit = 'ms' | 's' | 'm' | 'h' | 'd' | 'w'

/**
 * A length of time: a string such as `'250ms'`, `'30s'`, `'5m'`, `'1h'`, `'7d'` or `'2w'`, or a
 * number of **milliseconds**. It must be a whole number of milliseconds, greater than 0 and at most
 * 100 years. Options that accept 0 state so. A number that is a timestamp, such as `Date.now()`, is
 * refused.
 *
 * @example
 * ```ts
 * await mill.enqueue(welcome, { userId }, { delay: '5m' })
 * ```
 */
export type Duration = number | `${number}${Unit}`

/**
 * A length of time, as options accept it: a `Duration`, or a `Temporal.Duration` without months or
 * years. Its days have 24 hours, and it is rounded up to whole milliseconds.
 */
export type DurationInput = Duration | TemporalDuration

export interface DurationLimits {
  /** Whether 0 is allowed, as for a delay. Default false. */
  readonly zero?: boolean | undefined
  /** The longest duration allowed, in milliseconds. Default 100 years. */
  readonly max?: number | undefined
}

/**
 * Parses a duration string, such as a configuration value, and returns milliseconds. The string is
 * a number followed by `ms`, `s`, `m`, `h`, `d` or `w`. `'0s'` returns 0, which not every option
 * accepts.
 *
 * Throws `InvalidOptionError` for anything else, including a number without a unit.
 *
 * @example
 * ```ts
 * import { duration } from 'millrace'
 *
 * const grace = duration(process.env['GRACE'] ?? '30s') // 30000
 * ```
 */
export function duration(text: string): number {
  if (typeof text !== 'string') throw new InvalidOptionError('duration', text, GRAMMAR)
  return checkDuration('duration', text, { zero: true })
}

// A shorter lease would end before its holder knows that it has it, and would be taken over
// repeatedly.
const MIN_LEASE_MS = 10

/** Checks the length of a lease: of a job, a lock, or the name of a consumer. */
export function checkLeaseDuration(
  option: string,
  value: unknown,
  limits: Pick<DurationLimits, 'max'> = {},
): number {
  const found = checkDuration(option, value, limits)
  if (found >= MIN_LEASE_MS) return found
  throw new InvalidOptionError(
    option,
    value,
    `it is too short: it would end before its holder knows of it. Pass at least ${MIN_LEASE_MS} ms, preferably several seconds: '30s'.`,
  )
}

/** Checks the value of `option`, and returns it in milliseconds. */
export function checkDuration(option: string, value: unknown, limits: DurationLimits = {}): number {
  if (isTimestamp(value)) throw timestampError(option, value)
  const found = millisecondsOf(value)
  if (found === undefined || Number.isNaN(found)) {
    throw new InvalidOptionError(option, value, temporalProblemOf(value) ?? GRAMMAR)
  }
  const problem = problemOf(found, limits)
  if (problem !== undefined) throw new InvalidOptionError(option, value, problem)
  return found
}

/** Reads a duration in any form, without checking its range. Undefined for any other value. */
export function millisecondsOf(value: unknown): number | undefined {
  if (typeof value === 'number') return value
  if (typeof value === 'string') return parseDurationText(value)
  return isTemporalDuration(value) ? temporalMilliseconds(value) : undefined
}

/**
 * Whether the value is a time in epoch milliseconds, from September 2020 to January 2065. As durations, these are 51 to 95
 * years, so 50 or 99 years can still stand for "never". Epoch seconds cannot be told from a delay of three weeks.
 */
export function isTimestamp(value: unknown): value is number {
  return typeof value === 'number' && value >= 1.6e12 && value < 3e12
}

/** For milliseconds that are known to be a duration, because they had a unit or were stored as one. */
export function toDuration(milliseconds: number): Duration {
  return isTimestamp(milliseconds) ? `${milliseconds}ms` : milliseconds
}

function timestampError(option: string, value: number): InvalidOptionError {
  const days = Math.round(value / DAY)
  const advice = `it is a timestamp (${new Date(value).toISOString()}), not a duration. Subtract Date.now(), or pass a Date where one is accepted, as in at and until. If you mean ${Math.round(days / 365.25)} years, write '${days}d'.`
  return asRefusal('timestamp-as-duration', new InvalidOptionError(option, value, advice))
}

const GRAMMAR =
  "a duration is a number of milliseconds, or a number and a unit of ms s m h d w. Write it like '30s' or 30000."

const DAY = 86_400_000

/** Anything longer is a mistake in the unit, or a stand-in for "never". */
export const MAX_DURATION_MS: number = 36_525 * DAY

type DurationText = `${number}${Unit}`

// The package `ms` would also accept '5', '5 minutes' and '5M'.
function isDurationText(text: string): text is DurationText {
  return /^-?\d{1,16}(?:\.\d{1,16})?(?:ms|s|m|h|d|w)$/.test(text)
}

export function parseDurationText(text: string): number | undefined {
  if (!isDurationText(text)) return undefined
  const exact = ms(text)
  // In binary '1.005s' is 1004.9999999999999. An error in the last digit is rounded away.
  const rounded = Math.round(exact)
  return Math.abs(exact - rounded) <= Math.abs(exact) * 2 * Number.EPSILON ? rounded : exact
}

/** The number in `'3mo'`, or undefined for any other value. Months are no `Duration`, because their length varies. */
export function monthsIn(interval: unknown): number | undefined {
  if (typeof interval !== 'string' || !/^-?[\d.]{1,16}mo$/.test(interval)) return undefined
  return Number(interval.slice(0, -2))
}

/** The length in days of a duration that is written with days or weeks. Undefined for others, such as `'48h'`. */
export function daysIn(interval: unknown): number | undefined {
  const hasDays = isTemporalDuration(interval)
    ? ['weeks', 'days'].some((field) => Reflect.get(interval, field) !== 0)
    : typeof interval === 'string' && /[dw]$/.test(interval)
  const found = hasDays ? millisecondsOf(interval) : undefined
  return found === undefined ? undefined : found / DAY
}

function problemOf(found: number, limits: DurationLimits): string | undefined {
  if (found < 0) return 'a duration cannot be negative. Pass a positive one.'
  if (found === 0) return limits.zero === true ? undefined : 'it must be more than 0.'
  const max = limits.max ?? MAX_DURATION_MS
  if (found > max)
    return `it can be at most ${max <= DAY ? ms(max) : `${max / DAY} days`}. Pass a shorter one.`
  return Number.isInteger(found) ? undefined : 'it must be whole milliseconds. Round it.'
}
