import { InvalidOptionError } from '../../errors.ts'
import { isTemporalTime, temporalProblemOf } from './temporal.ts'
import type { TemporalTime } from './temporal.ts'

/**
 * A point in time, as options accept it: a `Date`, a `Temporal.Instant` or a
 * `Temporal.ZonedDateTime`. Results are always `Date`s.
 */
export type TimeInput = Date | TemporalTime

export function isTime(value: unknown): value is TimeInput {
  return value instanceof Date || isTemporalTime(value)
}

/** The milliseconds since the Unix epoch, or NaN for an invalid Date. */
export function epochMsOf(time: TimeInput): number {
  return time instanceof Date ? time.getTime() : time.epochMilliseconds
}

/**
 * Checks that the value of `option` is a valid time, and returns its milliseconds since the Unix
 * epoch.
 */
export function checkInstant(option: string, value: unknown): number {
  if (!isTime(value)) {
    const rule =
      temporalProblemOf(value) ??
      'it must be a Date, a Temporal.Instant or a Temporal.ZonedDateTime.'
    throw new InvalidOptionError(option, value, rule)
  }
  const time = epochMsOf(value)
  if (Number.isNaN(time)) {
    throw new InvalidOptionError(
      option,
      'Invalid Date',
      'the Date is invalid. Check the string or number it was created from.',
    )
  }
  return time
}
