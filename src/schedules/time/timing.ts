import type { RawOptions } from '../../core/options.ts'
import { checkDuration, duration, parseDurationText, toDuration } from '../../core/time/duration.ts'
import {
  isTemporalDuration,
  temporalMilliseconds,
  temporalZoneOf,
} from '../../core/time/temporal.ts'
import { InvalidOptionError } from '../../errors.ts'
import { refuseAmbiguousZone } from './ambiguous.ts'
import {
  calendarIntervalIn,
  calendarPattern,
  calendarText,
  DAY_MS,
  startThrough,
} from './calendar.ts'
import type { CalendarInterval } from './calendar.ts'
import { checkCron, cronPattern } from './cron.ts'
import { matchesTwiceWithin } from './cron-gaps.ts'
import { intervalIn } from './cron-names.ts'
import { firstAfter, lastUntil, sameLocalTime } from './wall-clock.ts'
import type { ZonedPattern } from './wall-clock.ts'
import { isSameZone, isZone, offsetAt } from './zone.ts'

/**
 * When a schedule fires. Each such time is called a boundary. Those of `every` are counted from any
 * one of them, the phase; `next_fire_at` always is one.
 */
export type Timing =
  | { readonly type: 'cron'; readonly cron: string; readonly timezone: string }
  | { readonly type: 'every'; readonly everyMs: number }
  | CalendarTiming

/** It is stored as a pattern such as `@every 2w`. A release that does not know the unit cannot parse it, and does not fire it. */
interface CalendarTiming extends CalendarInterval {
  readonly type: 'calendar'
  readonly cron: string
  readonly timezone: string
  /** The wall time from which the interval counts. Null until the schedule is stored: it counts from the phase. */
  readonly localStart: number | null
}

/**
 * Checks `cron`, `every`, `timezone` and the zone of `startAt`. Throws `InvalidOptionError`. Bad input cannot make it
 * slow.
 */
export function readTiming(options: RawOptions): Timing {
  const { cron, every, timezone, startAt } = options
  if (cron !== undefined && every !== undefined) {
    throw new InvalidOptionError('every', every, '`cron` is set too. Pass only one of them.')
  }
  if (cron === undefined && every === undefined) {
    throw new InvalidOptionError('cron', cron, "pass `cron`, like '0 6 * * *', or `every`.")
  }
  const text = intervalIn(cron)
  if (cron !== undefined && text === undefined) {
    return { type: 'cron', cron: checkCron(cron), timezone: readScheduleZone(options) }
  }
  const invalid = (advice: string): InvalidOptionError =>
    new InvalidOptionError(cron === undefined ? 'every' : 'cron', every ?? cron, advice)
  const interval = calendarIntervalIn(every ?? text)
  if (interval?.unit === 'months') {
    const { count } = interval
    if (Number.isInteger(count) && count >= 1 && count <= MAX_MONTHS)
      return calendarTiming(interval, options)
    throw invalid(`expected a whole number of months from 1 to ${MAX_MONTHS}, like '1mo'.`)
  }
  const everyMs = text === undefined ? readEvery(every) : readInterval(cron, text)
  // Hours are real time also from a ZonedDateTime, as in Temporal.
  const hasZone = timezone !== undefined || temporalZoneOf(startAt) !== undefined
  // `@every 1d12h` has several units.
  const hasDays = interval !== undefined || /[dw]/.test(text ?? '')
  if (hasDays && hasZone) {
    if (interval !== undefined && Number.isInteger(interval.count))
      return calendarTiming(interval, options)
    throw invalid(
      "with a time zone, days and weeks keep their local time, so they must be whole days, like '3d'. For real time, write hours, like '36h', and pass no timezone.",
    )
  }
  if (timezone === undefined) return { type: 'every', everyMs }
  const cure =
    everyMs % DAY_MS === 0
      ? `To keep the local time, write the interval as '${everyMs / DAY_MS}d'. For real time, leave the zone out.`
      : 'Leave it out, or use `cron` for times of day.'
  const advice = `it applies only to patterns, and to intervals in days, weeks or months. ${cure}`
  throw new InvalidOptionError('timezone', timezone, advice)
}

function calendarTiming(interval: CalendarInterval, options: RawOptions): CalendarTiming {
  const cron = `@every ${calendarText(interval)}`
  const timezone = readScheduleZone(options)
  return { type: 'calendar', ...interval, cron, timezone, localStart: null }
}

/** The length of an interval, on a clock that never changes. Undefined for months and patterns. */
export function lengthOf(timing: Timing): number | undefined {
  if (timing.type === 'every') return timing.everyMs
  return timing.type === 'calendar' && timing.unit === 'days' ? timing.count * DAY_MS : undefined
}

/** Whether two boundaries can be less than `spanMs` apart, on a clock that never changes. `spanMs` is at most a day. */
export function firesTwiceWithin(timing: Timing, spanMs: number): boolean {
  if (timing.type === 'every') return timing.everyMs < spanMs
  return timing.type === 'cron' && matchesTwiceWithin(timing.cron, spanMs)
}

/** The first boundary after `at`. Null if the schedule never fires again. */
export function boundaryAfter(timing: Timing, at: number, phase: number): number | null {
  if (timing.type === 'every') {
    return phase + (Math.floor((at - phase) / timing.everyMs) + 1) * timing.everyMs
  }
  return firstAfter(zonedPattern(timing, phase), at)
}

/** The last boundary at or before `at`. */
export function boundaryUntil(timing: Timing, at: number, phase: number): number | null {
  if (timing.type === 'every') {
    return phase + Math.floor((at - phase) / timing.everyMs) * timing.everyMs
  }
  return lastUntil(zonedPattern(timing, phase), at)
}

/**
 * What becomes of the boundary `next` if the schedule moves to another zone. It keeps its local time, so that none is repeated
 * or skipped. A pattern with all hours follows real time instead, as it does where clocks change, and continues at its first
 * match after `after`.
 */
export function boundaryInZone(
  timing: Timing,
  next: number,
  { zone, after }: { readonly zone: string | null; readonly after: number },
): number | null {
  if (timing.type === 'every' || zone === null || zone === timing.timezone) return next
  const zoned = zonedPattern(timing, next)
  if (!zoned.pattern.isHourly) return sameLocalTime(zoned, next, zone)
  return next <= after ? next : firstAfter({ ...zoned, zone }, after)
}

/** The wall time from which a calendar interval counts, if it starts at this instant. Null for other timings. */
export function localStartOf(timing: Timing, at: number): number | null {
  return timing.type === 'calendar' ? at + offsetAt(timing.timezone, at) : null
}

/** The wall time from which a calendar interval counts, if it replaces another after the boundary `next`. Null for other timings. */
export function localStartAfter(stored: Timing, next: number, timing: Timing): number | null {
  if (stored.type !== 'calendar' || timing.type !== 'calendar') return null
  if (stored.cron === timing.cron) return stored.localStart
  const wall = next + offsetAt(stored.timezone, next)
  return startThrough(stored.localStart ?? wall, wall, { from: stored, to: timing })
}

function zonedPattern(timing: Exclude<Timing, { type: 'every' }>, phase: number): ZonedPattern {
  const zone = timing.timezone
  if (timing.type === 'cron') return { pattern: cronPattern(timing.cron), zone }
  const start = timing.localStart ?? phase + offsetAt(zone, phase)
  return { pattern: calendarPattern(start, timing), zone }
}

// Work that must run more often belongs in a loop in a handler.
const MIN_INTERVAL_MS = 100
const MAX_MONTHS = 1_200
export const UTC = 'UTC'

function readEvery(every: unknown): number {
  if (typeof every === 'string' && parseDurationText(every) === undefined) {
    const advice = "expected a number and a unit of ms s m h d w mo, like '30s'. A year is '12mo'."
    throw new InvalidOptionError('every', every, advice)
  }
  if (isTemporalDuration(every) && temporalMilliseconds(every) === undefined) {
    const advice = "write months as a string, like '1mo'. A year is '12mo'."
    throw new InvalidOptionError('every', every, advice)
  }
  const everyMs = checkDuration('every', every)
  if (everyMs >= MIN_INTERVAL_MS) return everyMs
  throw new InvalidOptionError(
    'every',
    every,
    `it fires more often than every ${MIN_INTERVAL_MS} ms. Numbers are milliseconds: for seconds write '30s'.`,
  )
}

/**
 * The interval of `@every`. Other programs write it with several units, as in `1h30m` or `1h0m0s`.
 */
function readInterval(cron: unknown, interval: string): number {
  const parts = interval.match(/[\d.]+[a-z]+/g) ?? []
  if (parts.length === 0 || parts.join('') !== interval) {
    throw new InvalidOptionError('cron', cron, "expected a duration, like '@every 5m' or '1h30m'.")
  }
  const everyMs = parts.reduce((sum, part) => sum + duration(part), 0)
  if (everyMs >= MIN_INTERVAL_MS) return checkDuration('cron', toDuration(everyMs))
  throw new InvalidOptionError(
    'cron',
    cron,
    `it fires more often than every ${MIN_INTERVAL_MS} ms.`,
  )
}

/** A `ZonedDateTime` as the start supplies the zone. Beside another `timezone`, either local time could be meant. */
function readScheduleZone({ timezone, startAt }: RawOptions): string {
  const startZone = temporalZoneOf(startAt)
  const zone = readZone(timezone === undefined ? startZone : timezone)
  if (startZone === undefined || isSameZone(startZone, zone)) return zone
  const advice = `startAt is in another zone, ${startZone}. To use that one, leave timezone out. To start at the same instant in ${zone}, pass startAt.toInstant().`
  throw new InvalidOptionError('timezone', timezone, advice)
}

function readZone(timezone: unknown): string {
  if (timezone === undefined) return UTC
  if (typeof timezone === 'string' && timezone.length <= MAX_ZONE_LENGTH && isZone(timezone)) {
    return refuseAmbiguousZone(timezone)
  }
  throw new InvalidOptionError(
    'timezone',
    timezone,
    `this machine does not know the time zone. Pass one of the IANA names, like 'Europe/Berlin'.${offsetAdvice(timezone)}`,
  )
}

// The sign of `UTC+2` has the opposite meaning in POSIX, so the advice names the direction.
function offsetAdvice(timezone: unknown): string {
  if (typeof timezone !== 'string') return ''
  const [, sign, hours, minutes = '00'] =
    /^(?:UTC|GMT) ?([+-])([01]?\d)(?::?([0-5]\d))?$/i.exec(timezone) ?? []
  if (hours === undefined) return ''
  const direction = sign === '+' ? 'ahead of' : 'behind'
  return ` For a fixed offset ${direction} UTC, without daylight saving time, write '${sign}${hours.padStart(2, '0')}:${minutes}'.`
}

const MAX_ZONE_LENGTH = 100
