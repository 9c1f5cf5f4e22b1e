// Where a schedule starts, and where it continues after a change. Only registrations and resumes apply these rules. Workers
// follow `next_fire_at`.
import { timingOf } from './record.ts'
import type { ScheduleSettings } from './options.ts'
import type { ScheduleRow } from './statements.ts'
import {
  boundaryAfter,
  boundaryInZone,
  boundaryUntil,
  lengthOf,
  localStartAfter,
  localStartOf,
} from './time/timing.ts'
import type { Timing } from './time/timing.ts'

/** The times that a registration stores. */
export interface Times {
  readonly startAt: number | null
  readonly localStart: number | null
  /** The next boundary, even if it is after the end. Null: the pattern has no more matches. */
  readonly next: number | null
}

// A start this close to the registration means "now": `new Date()` is evaluated earlier, and on another clock.
const START_TOLERANCE_MS = 60_000

export function isFutureStart(startAt: number, now: number): boolean {
  return startAt > now + START_TOLERANCE_MS
}

/** The times of a schedule that has not fired. A start before it existed only anchors them. */
export function firstTimes(
  { timing, startAt }: ScheduleSettings,
  now: number,
  createdAt: number = now,
): Times {
  const phase = startAt ?? now
  const isAnchor = startAt === null || startAt < createdAt - START_TOLERANCE_MS
  const next = isAnchor ? boundaryAfter(timing, now, phase) : firstSince(timing, startAt, now)
  return { startAt, localStart: localStartOf(timing, phase), next }
}

/** If several boundaries have passed since the start, it is the latest, so that `catchUp` finds no earlier ones. */
function firstSince(timing: Timing, startAt: number, now: number): number | null {
  const latest = boundaryUntil(timing, now, startAt)
  if (latest !== null && latest >= startAt) return latest
  return timing.type === 'cron' ? boundaryAfter(timing, startAt - 1, startAt) : startAt
}

/** The next boundary of a schedule that has been paused or has ended. Those that passed meanwhile are not caught up. */
export function resumedFireAt(row: ScheduleRow, now: number): number | null {
  const next = row.next_boundary ?? now
  return next > now ? next : boundaryAfter(timingOf(row), now, next)
}

/** The times of an existing schedule after this registration. Null if its timing, start and end are unchanged. */
export function changedTimes(
  settings: ScheduleSettings,
  row: ScheduleRow,
  { now, hasSameJob }: { readonly now: number; readonly hasSameJob: boolean },
): Times | null {
  const { timing, startAt, endAt, maxJobs } = settings
  if (movesStart(startAt, row, now)) return firstTimes(settings, now, row.created_at ?? now)
  const stored = timingOf(row)
  const hasSamePattern = patternOf(stored) === patternOf(timing)
  // The period until the next time may have been paid for, so a new calendar interval applies after it.
  const keepsNext = hasSamePattern || (stored.type === 'calendar' && timing.type === 'calendar')
  if (!keepsNext) {
    const length = lengthOf(timing)
    if (length !== undefined && length === lengthOf(stored))
      return withSameLength(settings, row, { now, length })
    const times = afterNewPattern(settings, row, now)
    // With another kind or input, the job of the old time would be one that neither registration has asked for.
    return hasSameJob ? withDueTime(times, { settings, row, now }) : times
  }
  const zone = zoneOf(timing)
  const hasSameEnd = endAt === row.end_at && maxJobs === row.max_jobs
  if (hasSamePattern && zone === zoneOf(stored) && hasSameEnd) return null
  const next = row.next_fire_at ?? resumedFireAt(row, now)
  if (next === null) return { startAt: row.start_at, localStart: null, next }
  const moved = boundaryInZone(stored, next, {
    zone,
    after: Math.max(now, (row.start_at ?? now) - 1),
  })
  // A zone further east must not move the time after the end to before it.
  const staysEnded = row.next_fire_at === null && hasSameEnd && moved !== null && moved < next
  const localStart = localStartAfter(stored, next, timing)
  return { startAt: row.start_at, localStart, next: staysEnded ? next : moved }
}

function movesStart(startAt: number | null, row: ScheduleRow, now: number): boolean {
  if (startAt === null || startAt === row.start_at || hasFired(row)) return false
  // A boot that computes its start, such as next midnight, must not drop a time that is due. A caller may correct a new one.
  const isNew = (row.created_at ?? -Infinity) >= now - START_TOLERANCE_MS
  return !isDue(row, now) || (isNew && isFutureStart(startAt, now))
}

/**
 * An interval of days gains or loses its zone. With the zone, it returns to the local time of its start, which may be an hour
 * before or after the time that has just fired or is about to. That must neither repeat nor skip a job, so the search for the next
 * time begins half an interval after the last job, and at the latest half an interval before the stored time.
 */
function withSameLength(
  { timing }: ScheduleSettings,
  row: ScheduleRow,
  { now, length }: { readonly now: number; readonly length: number },
): Times {
  const { start_at: startAt, last_fire_at: last } = row
  const stored = row.next_fire_at ?? resumedFireAt(row, now) ?? now
  if (timing.type === 'every') return { startAt, localStart: null, next: stored }
  // Not the start of this call, which a boot may have computed.
  const phase = startAt ?? stored
  const from = Math.min(stored - length / 2, Math.max(now, (last ?? -Infinity) + length / 2))
  const next = startAt === stored ? stored : boundaryAfter(timing, from, phase)
  return { startAt, localStart: localStartOf(timing, phase), next }
}

function afterNewPattern(
  { timing, startAt: passed }: ScheduleSettings,
  row: ScheduleRow,
  now: number,
): Times {
  const { start_at: startAt } = row
  const isStarting = startAt !== null && !hasFired(row)
  if (isStarting && (startAt > now || isDue(row, now))) {
    const next = firstSince(timing, startAt, now)
    return { startAt, localStart: localStartOf(timing, startAt), next }
  }
  // A calendar interval keeps the day and the hour of the start. A new fixed interval counts from now, once the schedule has fired.
  const phase = isStarting || timing.type === 'calendar' ? (passed ?? startAt ?? now) : now
  const next = boundaryAfter(timing, now, phase)
  return { startAt, localStart: localStartOf(timing, phase), next }
}

/**
 * Keeps one job for a schedule that is due when its pattern changes, as if a worker had fired it just before. Workers create a
 * job for `next`, even if the new pattern does not match that time.
 *
 * For example, a daily schedule has been due since 13:00, and changes at 16:30:
 * - To daily at 20:00. The job is for 13:00.
 * - To hourly. The job is for 16:00, because from 13:00, `catchUp` could also create jobs for 14:00 and 15:00.
 */
function withDueTime(
  times: Times,
  { settings, row, now }: { settings: ScheduleSettings; row: ScheduleRow; now: number },
): Times {
  const dueSince = isDue(row, now) ? row.next_fire_at : null
  const isStillDue = times.next !== null && times.next <= now
  if (dueSince === null || isStillDue) return times

  const { timing, endAt } = settings
  const newTiming =
    timing.type === 'calendar' ? { ...timing, localStart: times.localStart } : timing
  const until = Math.min(now, endAt ?? now)
  const lastDue = lastDueTime(row, dueSince, until)
  return { ...times, next: lastBoundaryBetween(newTiming, lastDue, until) }
}

/** After an outage, several times of the stored pattern are due. */
function lastDueTime(row: ScheduleRow, dueSince: number, until: number): number {
  try {
    return lastBoundaryBetween(timingOf(row), dueSince, until)
  } catch {
    // This release cannot read the pattern, or this machine lacks the zone. The registration repairs that, so it must not fail.
    return dueSince
  }
}

/** Returns `from` if there is no later boundary. A fixed interval counts from it. */
function lastBoundaryBetween(timing: Timing, from: number, until: number): number {
  return Math.max(from, boundaryUntil(timing, until, from) ?? from)
}

const patternOf = (timing: Timing): string | number =>
  timing.type === 'every' ? timing.everyMs : timing.cron

const zoneOf = (timing: Timing): string | null => (timing.type === 'every' ? null : timing.timezone)

function isDue({ paused_at: pausedAt, next_fire_at: next }: ScheduleRow, now: number): boolean {
  return pausedAt === null && next !== null && next <= now
}

/** A manual run before the start does not count. */
export function hasFired(row: ScheduleRow): boolean {
  const { job_count: count, last_fire_at: last, start_at: start } = row
  return count > 0 || (last !== null && last >= (start ?? last))
}
