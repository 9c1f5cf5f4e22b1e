import { retryDelay } from '../../core/backoff.ts'
import type { ExpiredLeaseRow, LostRow } from '../lease/lease-statements.ts'
import { isFleetWorker } from '../worker-context.ts'

/**
 * Whether an expired lease counts as a failure of its job. A process that dies loses all of its jobs, and
 * nothing says which of them killed it.
 *
 * - A job that was alone is charged.
 * - Of several only the one is charged that was lost more often than each of the others.
 * - The others are spared. They come back at different times, so the guilty one meets other jobs in the next
 *   crash, and is soon the one that was lost most often.
 * - A job that was spared ten times is charged anyway, so that no job can crash workers forever.
 *
 * The first two rules do not apply to the worker of a fleet, because the cause may be a job of another member.
 */
export interface Lapse {
  readonly isFailure: boolean
  /** Other jobs that were lost with the same worker. */
  readonly otherJobs: number
  /** A further delay before its next run, in milliseconds. */
  readonly extraDelayMs: number
  /** How often its lease has expired, this time included. */
  readonly crashes: number
}

/** The job was lost alone, or its worker is still alive. */
export const ALONE: Lapse = { isFailure: true, otherJobs: 0, extraDelayMs: 0, crashes: 1 }

/** What each dead worker had, by the worker's name. */
export type Losses = ReadonlyMap<string, Loss>

interface Loss {
  readonly jobs: ReadonlyMap<string, LostRow>
  /** When the worker last claimed or renewed a lease. */
  readonly seenAt: number
  /** The highest number of earlier losses among its jobs, and how many jobs have it. */
  readonly maxLapses: number
  readonly jobsWithMax: number
}

const MAX_SPARED = 10
// With fewer, long runs are lost together again (tried with many seeds in expired-leases.test.ts).
const MAX_DOUBLINGS = 4
const MAX_EXTRA_DELAY_MS = 6 * 3_600_000

export function lossesOf(rows: readonly LostRow[]): Losses {
  const byWorker = Map.groupBy(rows, (row) => row.worker)
  return new Map([...byWorker].map(([worker, lost]) => [worker, lossOf(lost)]))
}

function lossOf(rows: readonly LostRow[]): Loss {
  const seenAt = rows.reduce((last, row) => (row.is_held ? Math.max(last, row.at) : last), 0)
  const held = new Set(rows.filter((row) => row.is_held).map((row) => row.job_id))
  // A job that was recovered while the worker was alive was lost at another time. So was one that it holds again:
  // `seenAt` is too early if `mill.claim` chose a shorter lease than the job's.
  const together = rows.filter((row) => row.is_held || (row.at > seenAt && !held.has(row.job_id)))
  const maxLapses = together.reduce((found, { lapses }) => Math.max(found, lapses), 0)
  const jobsWithMax = together.filter(({ lapses }) => lapses === maxLapses).length
  return { jobs: new Map(together.map((row) => [row.job_id, row])), seenAt, maxLapses, jobsWithMax }
}

interface LostLease extends ExpiredLeaseRow {
  /** When its process was known to have ended, if recovery does not wait for the lease. */
  readonly endedBy?: number | undefined
}

/** `limit`: the number of failures at which the job is dead. */
export function judgeLapse(row: LostLease, limit: number, losses: Losses): Lapse {
  const loss = losses.get(row.worker)
  const own = loss?.jobs.get(row.job_id)
  if (loss === undefined || own === undefined) return ALONE
  const { lapses, spared } = own
  const crashes = lapses + 1
  const areAllKnown = !isFleetWorker(row.worker)
  // If another lease was claimed or renewed after this one ended, the worker lived on.
  if ((areAllKnown && loss.jobs.size === 1) || loss.seenAt > row.lease_ends_at)
    return { ...ALONE, crashes }
  const hasMaxLapses =
    areAllKnown && lapses > 0 && lapses === loss.maxLapses && loss.jobsWithMax === 1
  return {
    // Whether its handler had started is not known, and a job that may fail only once must not
    // start twice.
    isFailure: limit === 1 || hasMaxLapses || spared >= MAX_SPARED || isFirstOfTen(row, limit, own),
    crashes,
    otherJobs: loss.jobs.size - 1,
    extraDelayMs: lapses === 0 ? 0 : extraDelay(row, lapses, loss.seenAt),
  }
}

/**
 * One failure in ten may be charged to a job that was probably innocent: with the usual limit of ten that is
 * the first one. Handlers read in `run.failures` that an earlier run may have done part of the work. The
 * last failure, after which the job is dead, is never charged like this.
 */
function isFirstOfTen(
  { failures }: ExpiredLeaseRow,
  limit: number,
  { lapses, spared }: Pick<LostRow, 'lapses' | 'spared'>,
): boolean {
  return lapses - spared < Math.floor(limit / 10) && failures + 1 < limit
}

/** A random delay, in a window at least as long as a run and the recovery of its job. It doubles with each loss. */
function extraDelay(
  { job_id: id, started_at, lease_ends_at, endedBy = Number.POSITIVE_INFINITY }: LostLease,
  lapses: number,
  seenAt: number,
): number {
  const ranMs = Math.max(0, seenAt - started_at)
  const leaseMs = Math.max(0, lease_ends_at - seenAt)
  const cycleMs = Math.min(ranMs + leaseMs, Math.max(0, endedBy - started_at))
  const window = cycleMs * 2 ** Math.min(MAX_DOUBLINGS, lapses - 1)
  const baseMs = Math.min(MAX_EXTRA_DELAY_MS, window)
  const curve = { type: 'fixed', baseMs, factor: 1, capMs: baseMs, jitter: 1 } as const
  return Math.floor(retryDelay(curve, id, lapses))
}
