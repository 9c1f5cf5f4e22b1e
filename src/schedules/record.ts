import { dateOrNull } from '../jobs/inspect/records.ts'
import type { ScheduleRecordRow, ScheduleRow } from './statements.ts'
import { calendarIntervalIn } from './time/calendar.ts'
import { intervalIn } from './time/cron-names.ts'
import { UTC } from './time/timing.ts'
import type { Timing } from './time/timing.ts'
import { queueFields } from '../core/stored-queue.ts'

/**
 * Which missed fire times of a schedule get a job: none (`'skip'`), the latest (`'last'`), or the
 * latest `n` (`{ all: n }`). A time is missed if no worker was running.
 */
export type CatchUp = 'skip' | 'last' | { readonly all: number }

/** A schedule, as returned by `mill.schedule` and `mill.schedules.list`. */
export interface ScheduleRecord {
  readonly name: string
  readonly kind: string
  readonly queue: string
  /** The group of its jobs. Absent if they have none. */
  readonly group?: string
  /** The pattern, as passed. For `every`, it is null, but an interval that keeps its local time appears as `'@every 2w'` or `'@every 1mo'`. */
  readonly cron: string | null
  /** The interval in milliseconds. Null for a pattern, and for an interval that keeps its local time. */
  readonly everyMs: number | null
  readonly timezone: string
  readonly catchUp: CatchUp
  readonly overlap: 'allow' | 'skip'
  readonly endAt: Date | null
  readonly maxJobs: number | null
  /** How many jobs it has created that count towards `maxJobs`. */
  readonly jobCount: number
  /** When it fires next. Null while it is paused, and after its end. */
  readonly nextFireAt: Date | null
  /**
   * The last time at which it enqueued a job, on schedule or through `runNow`. Null if it never
   * did.
   */
  readonly lastFireAt: Date | null
  /** The last job that it enqueued, or the job into which that one was merged. */
  readonly lastJobId: string | null
  readonly paused: boolean
  /** When it was paused. Null if it is not paused. */
  readonly pausedSince: Date | null
  /** The `by` of the pause. Null if it is not paused, or the caller passed none. */
  readonly pausedBy: string | null
  /** The `why` of the pause. Null if it is not paused, or the caller passed none. */
  readonly pausedWhy: string | null
  /** It has no more times before `endAt`, or has created `maxJobs` jobs. */
  readonly ended: boolean
}

export function recordOf(row: ScheduleRecordRow): ScheduleRecord {
  return {
    name: row.schedule,
    kind: row.kind,
    ...queueFields(row.queue),
    cron: row.cron,
    everyMs: row.every_ms,
    timezone: row.timezone ?? UTC,
    catchUp: catchUpOf(row.catch_up),
    overlap: row.skips_overlap ? 'skip' : 'allow',
    endAt: dateOrNull(row.end_at),
    maxJobs: row.max_jobs,
    jobCount: row.job_count,
    nextFireAt: row.paused_at === null ? dateOrNull(row.next_fire_at) : null,
    lastFireAt: dateOrNull(row.last_fire_at),
    lastJobId: row.last_job_id,
    paused: row.paused_at !== null,
    pausedSince: dateOrNull(row.paused_at),
    pausedBy: row.paused_by,
    pausedWhy: row.paused_why,
    ended: row.next_fire_at === null,
  }
}

export type TimingColumns = Pick<ScheduleRow, 'cron' | 'timezone' | 'every_ms' | 'local_start'>

export function timingOf(row: TimingColumns): Timing {
  const { cron, every_ms: everyMs, local_start: localStart } = row
  if (cron === null) return { type: 'every', everyMs: everyMs ?? 1 }
  const timezone = row.timezone ?? UTC
  const interval = calendarIntervalIn(intervalIn(cron))
  if (interval === undefined) return { type: 'cron', cron, timezone }
  return { type: 'calendar', ...interval, cron, timezone, localStart }
}

function catchUpOf(count: number): CatchUp {
  if (count === 0) return 'skip'
  return count === 1 ? 'last' : { all: count }
}
