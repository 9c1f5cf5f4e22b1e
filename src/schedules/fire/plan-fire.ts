import { boundaryAfter, boundaryUntil } from '../time/timing.ts'
import type { Timing } from '../time/timing.ts'

/** What to do for a schedule that is due. */
export interface FirePlan {
  /** The times that get a job, the oldest first. */
  readonly boundaries: readonly number[]
  /** It may be after the end. Null: the pattern has no more matches. */
  readonly next: number | null
  /** The latest time, if it gets no job because it is late. */
  readonly skipped?: number
}

export interface DueSchedule {
  readonly timing: Timing
  /** The time that is due. */
  readonly nextFireAt: number
  readonly endAt: number | null
  /**
   * How many missed times get a job, the latest ones. 0: none, except one that is at most
   * `MAX_LATENESS_MS` late.
   */
  readonly catchUp: number
  /** At most one job is enqueued, because the next one would already overlap with it. */
  readonly skipsOverlap: boolean
}

/**
 * Decides which times of a schedule get a job now. Usually one is due, and gets one. After an
 * outage there are more; `catchUp` says how many of them get one. They are counted back from the
 * latest, so a schedule that fires each second costs no more after a month than one that fires each
 * month.
 */
export function planFire(due: DueSchedule, now: number): FirePlan {
  const { timing, nextFireAt, endAt, catchUp, skipsOverlap } = due
  const next = boundaryAfter(timing, now, nextFireAt)
  const limit = skipsOverlap ? Math.min(1, catchUp) : catchUp
  const latest = latestBoundaries(due, Math.min(now, endAt ?? now), Math.max(1, limit))
  const last = latest.at(-1) ?? now
  if (catchUp === 0 && now - last > MAX_LATENESS_MS) return { boundaries: [], next, skipped: last }
  return { boundaries: latest, next }
}

// Without notifications a schedule fires up to a second late, and later on a busy machine or in a deploy.
export const MAX_LATENESS_MS = 60_000

function latestBoundaries(
  { timing, nextFireAt }: DueSchedule,
  until: number,
  limit: number,
): readonly number[] {
  const found: number[] = []
  let at = boundaryUntil(timing, until, nextFireAt)
  while (at !== null && at >= nextFireAt && found.length < limit) {
    found.push(at)
    at = boundaryUntil(timing, at - 1, nextFireAt)
  }
  // The row has a time that this machine does not find, because its time zone data is different. It
  // still counts.
  if (found.length === 0) found.push(nextFireAt)
  return found.toReversed()
}
