// The rules of `startAt`. Only registrations and resumes apply them. Workers follow `next_fire_at`.
import { timingOf } from './record.ts'
import type { ScheduleSettings } from './options.ts'
import type { ScheduleRow } from './statements.ts'
import { boundaryAfter, boundaryUntil } from './time/timing.ts'
import type { Timing } from './time/timing.ts'

/**
 * The first fire time of a schedule with a start. For a past start it is the latest boundary since
 * then, so that `catchUp` finds no earlier ones.
 */
export function firstFireAt(timing: Timing, startAt: number, now: number): number | null {
  const latest = boundaryUntil(timing, now, startAt)
  return latest !== null && latest >= startAt ? latest : boundaryAfter(timing, startAt - 1, startAt)
}

/** The next fire time of a paused schedule, if it is resumed now. */
export function resumedFireAt(row: ScheduleRow, now: number): number | null {
  const after = row.start_at === null ? now : Math.max(now, row.start_at - 1)
  return boundaryAfter(timingOf(row), after, row.next_fire_at ?? now)
}

/** New times for a schedule that has not fired yet. */
export interface StartMove {
  readonly revision: number
  readonly startAt: number
  readonly nextFireAt: number | null
}

/** Decides how a registration changes the start of an existing schedule. Null if it does not. */
export function planStartMove(
  settings: ScheduleSettings,
  row: ScheduleRow,
  now: number,
): StartMove | null {
  const { timing } = settings
  const startAt = Math.max(settings.startAt ?? -Infinity, row.start_at ?? -Infinity)
  if (startAt === -Infinity || hasFired(row)) return null
  const current = row.next_fire_at ?? Infinity
  const isDue = row.paused_at === null && current <= now
  const first = firstFireAt(timing, startAt, now)
  const move = { revision: row.revision, startAt, nextFireAt: first }
  if (!hasTiming(row, timing)) {
    if (startAt > now || isDue) return move
    return { ...move, nextFireAt: boundaryAfter(timing, now, startAt) }
  }
  // A due time stays, or a restart with `startAt: new Date()` could drop its job.
  if (isDue || startAt <= now || first === null) return null
  return first > current || (first === current && startAt !== row.start_at) ? move : null
}

export function hasTiming(row: ScheduleRow, timing: Timing): boolean {
  // The driver of the application's transaction may return numbers as text.
  return timing.type === 'every'
    ? Number(row.every_ms) === timing.everyMs
    : row.cron === timing.cron && row.timezone === timing.timezone
}

/** A manual run before the start does not count. `HAS_FIRED` is the same rule in SQL. */
function hasFired({ last_fire_at: last, start_at: startAt }: ScheduleRow): boolean {
  return last !== null && last >= (startAt ?? last)
}
