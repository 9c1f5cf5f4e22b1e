import { isObject } from '../objects.ts'

// Temporal values are recognised by their tag, not by their class. So polyfills work, and neither
// the runtime nor the user's `tsconfig.json` needs Temporal.

/** A `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export interface TemporalTime {
  readonly [Symbol.toStringTag]: 'Temporal.Instant' | 'Temporal.ZonedDateTime'
  readonly epochMilliseconds: number
}

/** A `Temporal.Duration`. */
export interface TemporalDuration {
  readonly [Symbol.toStringTag]: 'Temporal.Duration'
}

/** Options as they are returned: a time is a `Date`, and a duration is a `Duration`. */
export type WithoutTemporal<T> = T extends TemporalTime | TemporalDuration
  ? never
  : T extends Date | string | number
    ? T
    : { [Key in keyof T]: WithoutTemporal<T[Key]> }

/** The type of a Temporal value, such as `'Instant'`. Undefined for any other value. */
export function temporalTypeOf(value: unknown): string | undefined {
  const tag: unknown = isObject(value) ? Reflect.get(value, Symbol.toStringTag) : undefined
  return typeof tag === 'string' && tag.startsWith(PREFIX) ? tag.slice(PREFIX.length) : undefined
}

const PREFIX = 'Temporal.'

export function isTemporalTime(value: unknown): value is TemporalTime {
  const type = temporalTypeOf(value)
  return type === 'Instant' || type === 'ZonedDateTime'
}

/** The time zone of a `ZonedDateTime`. Undefined for any other value. */
export function temporalZoneOf(value: unknown): string | undefined {
  if (!isTemporalTime(value) || temporalTypeOf(value) !== 'ZonedDateTime') return undefined
  return String(Reflect.get(value, 'timeZoneId'))
}

export function isTemporalDuration(value: unknown): value is TemporalDuration {
  return temporalTypeOf(value) === 'Duration'
}

/** Whether the value is a Date or any Temporal value. It has no fields of its own, so it looks like `{}`. */
export function isDateOrTemporal(value: unknown): boolean {
  return value instanceof Date || temporalTypeOf(value) !== undefined
}

/**
 * The length in milliseconds, with a day of 24 hours. Undefined if it has months or years. It is
 * rounded up, because the difference between two instants has nanoseconds.
 */
export function temporalMilliseconds(duration: TemporalDuration): number | undefined {
  const field = (name: string): number => Number(Reflect.get(duration, name))
  if (field('years') !== 0 || field('months') !== 0) return undefined
  const hours = (field('weeks') * 7 + field('days')) * 24 + field('hours')
  const seconds = (hours * 60 + field('minutes')) * 60 + field('seconds')
  const nanoseconds = field('microseconds') * 1000 + field('nanoseconds')
  return seconds * 1000 + field('milliseconds') + Math.ceil(nanoseconds / 1e6)
}

/** The problem and the cure, for a Temporal value that is neither an instant nor a fixed length. */
export function temporalProblemOf(value: unknown): string | undefined {
  if (isTemporalDuration(value) && temporalMilliseconds(value) === undefined)
    return 'months and years vary in length. Pass days, or add the duration to a ZonedDateTime and pass that where a time is accepted.'
  const type = temporalTypeOf(value)
  if (type?.startsWith('Plain') !== true) return undefined
  const cure =
    type === 'PlainDate' || type === 'PlainDateTime'
      ? 'Convert it with toZonedDateTime(timeZone)'
      : 'Build a ZonedDateTime from it, with a full date and a time zone'
  return `a ${type} names no instant. ${cure}, and pass that where a time is accepted.`
}
