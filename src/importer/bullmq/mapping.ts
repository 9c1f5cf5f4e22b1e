import { MAX_RUN_MS } from '../../jobs/define/stamped-options.ts'
import type { Keep, StampedOptions } from '../../jobs/define/stamped-options.ts'
import { remainingRetry } from '../remaining-retry.ts'
import type { OldCurve, OldRetry } from '../remaining-retry.ts'
import { IN_FLOW, PAUSED, RUNNING } from '../source.ts'
import type { OldJob, OldQueueLimits, OldSchedule, OldWork } from '../source.ts'
import type { JobRow, QueueRow, SchedulerRow } from './queries.ts'

interface JobOptions {
  readonly jobId?: string
  readonly attempts?: number
  readonly priority?: number
  readonly lifo?: boolean
  /** Only in Bull. */
  readonly timeout?: number | null
  readonly repeat?: {
    readonly utc?: boolean
    readonly endDate?: number | string | null
    readonly limit?: number | null
    /** The number of this job, from 1. */
    readonly count?: number
  }
  readonly backoff?:
    | number
    | null
    | { readonly type: string; readonly delay?: number; readonly jitter?: number }
  readonly removeOnComplete?: Removal
  readonly removeOnFail?: Removal
}

type Removal = boolean | number | null | { readonly age?: number; readonly count?: number }

export function jobOf(row: JobRow, queue: QueueRow | undefined): OldJob {
  const jobOptions: JobOptions = JSON.parse(row.opts)
  return {
    from: row.queue,
    jobName: row.name,
    id: row.id,
    sequence: row.seq,
    payload: row.payload,
    createdAt: row.added_at,
    dueAt: row.state === 'delayed' ? (row.process_at ?? 0) : 0,
    priority: row.priority,
    isDefaultPriorityLast: row.is_bull,
    dedupKey: row.dedup_id ?? (jobOptions.jobId && !row.is_scheduled ? row.id : undefined),
    options: optionsOf(
      { ...jobOptions, attempts: row.max_attempts },
      row.attempts_made,
      row.is_bull,
    ),
    // A stalled job has not used an attempt.
    hasRun: row.attempts_made > 0 || row.has_started,
    obstacle: obstacleOf(row),
    queueLimits: limitsOf(queue),
    features: featuresOf(queue),
    notes: [
      row.attempts_made > 0 && 'has failed, and keeps the attempts that it had left',
      ...notesOf(jobOptions),
    ],
  }
}

export function scheduleOf(
  row: SchedulerRow,
  queue: QueueRow | undefined,
  defaultZone: string | undefined,
): Omit<OldSchedule, 'remove'> {
  const jobOptions: JobOptions = JSON.parse(row.opts)
  const { pattern: cron, every } = row
  const { endDate, limit, count = 1 } = jobOptions.repeat ?? {}
  // With an interval, the next job may be after the end, and the old workers would still run it.
  const endAt = endDate ? new Date(Math.max(new Date(endDate).getTime(), row.next_run)) : undefined
  const maxJobs = limit ? limit - count + 1 : undefined
  const zone = row.tz ?? (jobOptions.repeat?.utc === true ? 'UTC' : defaultZone)
  return {
    from: row.queue,
    jobName: row.name ?? row.id,
    name: `${row.queue}/${row.id}`,
    payload: row.payload,
    timing: cron === null ? { every: every ?? 0 } : { cron, timezone: zone ?? 'UTC' },
    catchUp: 'last',
    // A scheduler adds its next job when a worker takes the current one, and a worker has one slot by default.
    overlap: 'skip',
    endAt,
    maxJobs,
    resumes: { at: row.next_run },
    priority: jobOptions.priority ?? 0,
    isDefaultPriorityLast: row.is_bull,
    dedupKey: undefined,
    options: optionsOf(jobOptions, 0, row.is_bull),
    obstacle: schedulerObstacle(row, zone),
    queueLimits: limitsOf(queue),
    features: featuresOf(queue),
    notes: [
      "has overlap: 'skip', so it waits until its last job has ended",
      endAt !== undefined && `has endAt: ${endAt.toJSON()}`,
      maxJobs !== undefined && `has maxJobs: ${maxJobs}, the rest of its limit`,
      ...notesOf(jobOptions),
    ],
  }
}

function obstacleOf(row: JobRow): string | undefined {
  if (row.state === 'active') return RUNNING
  if (row.is_in_flow) return IN_FLOW
  if (row.is_failing) return 'BullMQ will fail it without a run'
  return row.has_successor ? 'BullMQ adds another job when it ends (keepLastIfActive)' : undefined
}

function schedulerObstacle(row: SchedulerRow, zone: string | undefined): string | undefined {
  if (!row.is_waiting)
    return `it is firing now, or has ended. Import again, or remove it in ${row.is_bull === true ? 'Bull' : 'BullMQ'}`
  return row.pattern !== null && zone === undefined
    ? 'it uses the time zone of the old workers. Specify it: --timezone UTC'
    : undefined
}

function featuresOf(queue: QueueRow | undefined): OldWork['features'] {
  return { pause: queue?.is_paused === true && PAUSED }
}

function limitsOf(queue: QueueRow | undefined): OldQueueLimits | undefined {
  if (queue === undefined) return undefined
  const { concurrency, max, duration, has_limiter } = queue
  const rate = `{ limit: ${max ?? '<max>'}, per: ${duration ?? '<duration>'} }`
  return {
    concurrency: concurrency ?? undefined,
    rate: max !== null || has_limiter ? rate : undefined,
  }
}

function optionsOf(jobOptions: JobOptions, failed: number, isBull = false): StampedOptions {
  const retry = { runs: jobOptions.attempts ?? 1, failed, curve: curveOf(jobOptions) }
  const timeout = Math.ceil(jobOptions.timeout ?? 0)
  return {
    ...(isBull && timeout > 0 && { timeout: Math.min(timeout, MAX_RUN_MS) }),
    retry: {
      ...remainingRetry(isBull ? withBullBackoff(retry) : retry),
      // By default both libraries restart a stalled job once, without using an attempt.
      crashes: 2,
    },
    keep: { completed: keepOf(jobOptions.removeOnComplete), dead: keepOf(jobOptions.removeOnFail) },
  }
}

// Bull's exponential backoff waits 1, 3, 7, 15, … times the delay, which has no constant factor. The new curve has
// the same next and last delays, so that the retries outlast about the same outage.
function withBullBackoff({ runs, failed, curve }: OldRetry): OldRetry {
  if (curve === undefined || curve.factor === 1) return { runs, failed, curve }
  const next = Math.min(failed + 1, MAX_EXPONENT)
  const last = Math.min(runs - 1, MAX_EXPONENT)
  const factor = last > next ? ((2 ** last - 1) / (2 ** next - 1)) ** (1 / (last - next)) : 2
  return {
    runs: runs - failed,
    failed: 0,
    curve: { base: curve.base * (2 ** next - 1), factor, jitter: 0 },
  }
}

// Beyond this, any delay exceeds the longest backoff.
const MAX_EXPONENT = 35

function curveOf({ backoff }: JobOptions): OldCurve | undefined {
  if (typeof backoff !== 'object' || backoff === null)
    return { base: backoff ?? 0, factor: 1, jitter: 0 }
  const { type, delay = 0, jitter = 0 } = backoff
  if (type !== 'fixed' && type !== 'exponential') return undefined
  return { base: delay, factor: type === 'fixed' ? 1 : 2, jitter }
}

function keepOf(removal: Removal | undefined): Keep | undefined {
  if (removal === true || countOf(removal) === 0) return 0
  const age = typeof removal === 'object' ? removal?.age : undefined
  return age === undefined ? undefined : age * 1_000
}

function countOf(removal: Removal | undefined): number | undefined {
  if (typeof removal === 'object') return removal?.count
  return typeof removal === 'number' ? removal : undefined
}

function notesOf(jobOptions: JobOptions): OldWork['notes'] {
  const counts = [jobOptions.removeOnComplete, jobOptions.removeOnFail].map(countOf)
  return [
    curveOf(jobOptions) === undefined && 'its custom backoff becomes that of the kind',
    jobOptions.lifo === true && 'lifo is left out',
    counts.some((count = 0) => count > 0) && 'records are kept by age, not by count',
  ]
}
