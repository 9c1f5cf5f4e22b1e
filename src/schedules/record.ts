import { dateOrNull } from '../jobs/inspect/records.ts'
import type { ScheduleRow } from './statements.ts'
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
  /** The pattern, as passed. Null for a schedule with `every`. */
  readonly cron: string | null
  /** The interval in milliseconds. Null for a schedule with `cron`. */
  readonly everyMs: number | null
  readonly timezone: string
  readonly catchUp: CatchUp
  readonly overlap: 'allow' | 'skip'
  /** When it fires next. Null while it is paused, or if it never fires again. */
  readonly nextFireAt: Date | null
  /**
   * The last time at which it enqueued a job, on schedule or through `runNow`. Null if it never
   * did.
   */
  readonly lastFireAt: Date | null
  /** The last job that it enqueued, or the job into which that one was merged. */
  readonly lastJobId: string | null
  readonly paused: boolean
}

export function recordOf(row: ScheduleRow): ScheduleRecord {
  return {
    name: row.schedule,
    kind: row.kind,
    ...queueFields(row.queue),
    cron: row.cron,
    everyMs: row.every_ms,
    timezone: row.timezone ?? UTC,
    catchUp: catchUpOf(row.catch_up),
    overlap: row.skips_overlap ? 'skip' : 'allow',
    nextFireAt: row.paused_at === null ? dateOrNull(row.next_fire_at) : null,
    lastFireAt: dateOrNull(row.last_fire_at),
    lastJobId: row.last_job_id,
    paused: row.paused_at !== null,
  }
}

export function timingOf({
  cron,
  timezone,
  every_ms: everyMs,
}: Pick<ScheduleRow, 'cron' | 'timezone' | 'every_ms'>): Timing {
  return cron === null
    ? { type: 'every', everyMs: everyMs ?? 1 }
    : { type: 'cron', cron, timezone: timezone ?? UTC }
}

function catchUpOf(count: number): CatchUp {
  if (count === 0) return 'skip'
  return count === 1 ? 'last' : { all: count }
}
