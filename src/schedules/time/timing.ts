import type { RawOptions } from '../../core/options.ts'
import { checkDuration, duration, toDuration } from '../../core/time/duration.ts'
import { InvalidOptionError } from '../../errors.ts'
import { refuseAmbiguousZone } from './ambiguous.ts'
import { checkCron, cronPattern } from './cron.ts'
import { intervalIn } from './cron-names.ts'
import { firstAfter, lastUntil } from './wall-clock.ts'
import { isZone } from './zone.ts'

/**
 * When a schedule fires. Each such time is called a boundary. Those of `every` are counted from any
 * one of them, the phase; `next_fire_at` always is one.
 */
export type Timing =
  | { readonly type: 'cron'; readonly cron: string; readonly timezone: string }
  | { readonly type: 'every'; readonly everyMs: number }

/**
 * Checks `cron`, `every` and `timezone`. Throws `InvalidOptionError`. Bad input cannot make it
 * slow.
 */
export function readTiming({ cron, every, timezone }: RawOptions): Timing {
  if (cron !== undefined && every !== undefined) {
    throw new InvalidOptionError('every', every, '`cron` is set too. Pass only one of them.')
  }
  if (every !== undefined) {
    if (timezone === undefined) return { type: 'every', everyMs: readEvery(every) }
    throw new InvalidOptionError('timezone', timezone, 'it applies only to `cron`. Leave it out.')
  }
  if (cron === undefined) {
    throw new InvalidOptionError('cron', cron, "pass `cron`, like '0 6 * * *', or `every`.")
  }
  const interval = intervalIn(cron)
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

/** The first boundary after `at`. Null if the schedule never fires again. */
export function boundaryAfter(timing: Timing, at: number, phase: number): number | null {
  if (timing.type === 'every') {
    return phase + (Math.floor((at - phase) / timing.everyMs) + 1) * timing.everyMs
  }
  return firstAfter({ pattern: cronPattern(timing.cron), zone: timing.timezone }, at)
}

/** The last boundary at or before `at`. */
export function boundaryUntil(timing: Timing, at: number, phase: number): number | null {
  if (timing.type === 'every') {
    return phase + Math.floor((at - phase) / timing.everyMs) * timing.everyMs
  }
  return lastUntil({ pattern: cronPattern(timing.cron), zone: timing.timezone }, at)
}

/** The first boundary of a schedule that is registered now. */
export function firstBoundary(timing: Timing, now: number): number | null {
  return boundaryAfter(timing, now, now)
}

// Work that must run more often belongs in a loop in a handler.
const MIN_INTERVAL_MS = 100
export const UTC = 'UTC'

function readEvery(every: unknown): number {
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
    "this machine does not know the time zone. Pass one of the IANA names, like 'Europe/Berlin'.",
  )
}

const MAX_ZONE_LENGTH = 100
