import type { CronPattern } from './cron.ts'
import { changesBetween, offsetAt, periodsOf } from './zone.ts'
import type { OffsetPeriod } from './zone.ts'

/**
 * When a cron pattern fires in a time zone whose clocks change.
 *
 * - A pattern with certain hours means times of the day. If the clock skips such a time, it fires
 *   at the first instant after the gap. If the time comes twice, it fires the first time.
 * - A pattern with all hours means real time. It fires whenever the clock shows a matching time, in
 *   both of two repeated hours.
 *
 * Croner leaves out some times in a gap, so it only computes wall times, in UTC.
 */
export interface ZonedPattern {
  readonly pattern: CronPattern
  readonly zone: string
}

/** The first instant after `at` at which it fires. Null if there is none. */
export function firstAfter(zoned: ZonedPattern, at: number): number | null {
  return zoned.pattern.isHourly ? firstRealAfter(zoned, at) : firstTimeAfter(zoned, at)
}

/** The last instant, up to and including `at`, at which it fires. */
export function lastUntil(zoned: ZonedPattern, at: number): number | null {
  return zoned.pattern.isHourly ? lastRealUntil(zoned, at) : lastTimeUntil(zoned, at)
}

/** The instant at which another zone shows the local time of the match `at`. The pattern has certain hours. */
export function sameLocalTime(
  { pattern, zone }: ZonedPattern,
  at: number,
  otherZone: string,
): number | null {
  // After a gap, the clock shows a later time than the one that matched.
  const wall = pattern.after(wallReached(zone, at - 1))
  return wall === null ? null : firstInstantOf(otherZone, wall)
}

// Samoa once skipped a whole day. No zone is more than 14 hours from UTC.
const MAX_CLOCK_CHANGE_MS = 26 * 3_600_000
const MAX_OFFSET_MS = 40 * 3_600_000

function firstTimeAfter({ pattern, zone }: ZonedPattern, at: number): number | null {
  const wall = pattern.after(wallReached(zone, at))
  return wall === null ? null : firstInstantOf(zone, wall)
}

function lastTimeUntil({ pattern, zone }: ZonedPattern, at: number): number | null {
  const wall = pattern.before(wallReached(zone, at) + 1)
  return wall === null ? null : firstInstantOf(zone, wall)
}

/**
 * The latest wall time that the zone's clock has shown by then. After the clock was set back, that
 * is more than it shows now.
 */
function wallReached(zone: string, at: number): number {
  const shown = changesBetween(zone, at - MAX_CLOCK_CHANGE_MS, at).map(
    (one) => one.at + one.before - 1,
  )
  return Math.max(at + offsetAt(zone, at), ...shown)
}

/** When the zone's clock first shows this time, or, if it skips it, when the gap ends. */
function firstInstantOf(zone: string, wall: number): number {
  const periods = periodsOf(zone, wall - MAX_OFFSET_MS, wall + MAX_OFFSET_MS)
  for (const { from, until, offset } of periods) {
    if (wall - offset < until) return Math.max(wall - offset, from)
  }
  return wall
}

function firstRealAfter({ pattern, zone }: ZonedPattern, at: number): number | null {
  let [from, changed, offset] = [at, at, offsetAt(zone, at)]
  for (;;) {
    const wall = pattern.after(from + offset)
    if (wall === null) return null
    const [change] = changesBetween(zone, changed, wall - offset)
    if (change === undefined) return wall - offset
    // The time would be after a clock change, where the offset is different. Search again from the
    // change on, including it.
    ;[from, changed, offset] = [change.at - 1, change.at, change.after]
  }
}

function lastRealUntil({ pattern, zone }: ZonedPattern, at: number): number | null {
  let until = at
  for (;;) {
    const period = periodContaining(zone, until)
    const wall = pattern.before(until + period.offset + 1)
    if (wall === null) return null
    if (wall - period.offset >= period.from) return wall - period.offset
    until = period.from - 1
  }
}

/**
 * The period that contains this instant. Goes back a year at most; the caller continues from there.
 */
function periodContaining(zone: string, at: number): OffsetPeriod {
  const [change] = changesBetween(zone, at - YEAR, at).slice(-1)
  const from = change?.at ?? at - YEAR
  return { from, until: at, offset: change?.after ?? offsetAt(zone, at) }
}

const YEAR = 365 * 86_400_000
