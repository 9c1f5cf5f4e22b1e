import type { Count } from '../core/counts.ts'
import { timingOf } from './record.ts'
import { resumedFireAt } from './start.ts'
import type { ScheduleRow } from './statements.ts'
import { boundaryAfter } from './time/timing.ts'

// The times of a pattern or a calendar interval must be computed one by one, for each schedule of a list.
const MAX_COMPUTED = 100

/** How many times from `now` on can still get a job. Null if the schedule has no end. */
export function timesLeft(row: ScheduleRow, now: number): Count | null {
  const { end_at: endAt, max_jobs: maxJobs } = row
  if (endAt === null && maxJobs === null) return null
  const next = row.paused_at === null ? row.next_fire_at : resumedFireAt(row, now)
  if (next === null) return { value: 0, exact: true }
  const limit = Math.max(0, (maxJobs ?? Infinity) - row.job_count)
  if (endAt === null) return { value: limit, exact: true }
  const timing = timingOf(row)
  let at = next < now ? boundaryAfter(timing, now - 1, next) : next
  if (timing.type === 'every' && at !== null) {
    const times = Math.max(0, Math.floor((endAt - at) / timing.everyMs) + 1)
    return { value: Math.min(times, limit), exact: true }
  }
  let value = 0
  for (; at !== null && at <= endAt && value < limit; value += 1) {
    if (value === MAX_COMPUTED) return { value, exact: false }
    at = boundaryAfter(timing, at, at)
  }
  return { value, exact: true }
}
