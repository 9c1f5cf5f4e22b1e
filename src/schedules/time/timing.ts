import type { RawOptions } from '../../core/options.ts'
import {
  checkDuration,
  duration,
  monthsIn,
  parseDurationText,
  toDuration,
} from '../../core/time/duration.ts'
import { InvalidOptionError } from '../../errors.ts'
import { refuseAmbiguousZone } from './ambiguous.ts'
import { checkCron, cronPattern } from './cron.ts'
import { matchesTwiceWithin } from './cron-gaps.ts'
import { intervalIn } from './cron-names.ts'
import { monthlyPattern, startThrough } from './months.ts'
import { firstAfter, lastUntil, sameLocalTime } from './wall-clock.ts'
import type { ZonedPattern } from './wall-clock.ts'
import { isZone, offsetAt } from './zone.ts'

/**
 * When a schedule fires. Each such time is called a boundary. Those of `every` are counted from any
 * one of them, the phase; `next_fire_at` always is one.
 */
export type Timing =
  | { readonly type: 'cron'; readonly cron: string; readonly timezone: string }
  | { readonly type: 'every'; readonly everyMs: number }
  | MonthlyTiming

/** It is stored as the pattern `@every 1mo`, which earlier releases cannot parse, and therefore do not fire. */
interface MonthlyTiming {
  readonly type: 'months'
  readonly cron: string
  readonly timezone: string
  readonly months: number
  /** The wall time from which the months count. Null until the schedule is stored: they count from the phase. */
  readonly localStart: number | null
}

/**
 * Checks `cron`, `every` and `timezone`. Throws `InvalidOptionError`. Bad input cannot make it
 * slow.
 */
export function readTiming({ cron, every, timezone }: RawOptions): Timing {
  if (cron !== undefined && every !== undefined) {
    throw new InvalidOptionError('every', every, '`cron` is set too. Pass only one of them.')
  }
  const interval = intervalIn(cron)
  const months = monthsIn(every ?? interval)
  if (months !== undefined) {
    if (!Number.isInteger(months) || months < 1 || months > MAX_MONTHS) {
      const advice = `expected a whole number of months from 1 to ${MAX_MONTHS}, like '1mo'.`
      throw new InvalidOptionError(cron === undefined ? 'every' : 'cron', every ?? cron, advice)
    }
    const pattern = `@every ${months}mo`
    return { type: 'months', cron: pattern, timezone: readZone(timezone), months, localStart: null }
  }
  if (every !== undefined) {
    const everyMs = readEvery(every)
    if (timezone === undefined) return { type: 'every', everyMs }
    const advice = "it applies only to `cron`, and to months like every: '1mo'. Leave it out."
    throw new InvalidOptionError('timezone', timezone, advice)
  }
  if (cron === undefined) {
    throw new InvalidOptionError('cron', cron, "pass `cron`, like '0 6 * * *', or `every`.")
  }
  if (interval === undefined) {
    return { type: 'cron', cron: checkCron(cron), timezone: readZone(timezone) }
  }
  if (timezone === undefined) return { type: 'every', everyMs: readInterval(cron, interval) }
  throw new InvalidOptionError(
    'timezone',
    timezone,
    '`@every` does not depend on a time zone. Leave it out.',
  )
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

/** The wall time from which months count, if they start at this instant. Null for other timings. */
export function localStartOf(timing: Timing, at: number): number | null {
  return timing.type === 'months' ? at + offsetAt(timing.timezone, at) : null
}

/** The wall time from which months count, if their number changes after the boundary `next`. Null for other timings. */
export function localStartAfter(stored: Timing, next: number, timing: Timing): number | null {
  if (stored.type !== 'months' || timing.type !== 'months') return null
  if (stored.months === timing.months) return stored.localStart
  const wall = next + offsetAt(stored.timezone, next)
  return startThrough(stored.localStart ?? wall, wall, timing.months)
}

function zonedPattern(timing: Exclude<Timing, { type: 'every' }>, phase: number): ZonedPattern {
  const zone = timing.timezone
  if (timing.type === 'cron') return { pattern: cronPattern(timing.cron), zone }
  const start = timing.localStart ?? phase + offsetAt(zone, phase)
  return { pattern: monthlyPattern(start, timing.months), zone }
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
