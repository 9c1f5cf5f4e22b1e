// An application's transaction can lock a lease for long, and so can one that is prepared. A statement that waited for it
// would delay all other jobs on its connection. So statements skip such a lease, and the caller repeats them for that job.
import { setTimeout as pause } from 'node:timers/promises'
import type { Runner } from '../../database/connections/executor.ts'
import { LOCK_NOT_AVAILABLE } from '../../database/drivers/errors/sqlstates.ts'
import { clientError } from '../../errors.ts'
import { heldLeases } from './lease-statements.ts'

// A condition for deleting the lease `l`. Locking each row first would write it twice, so only those that a transaction has
// ever locked or changed are tested.
export const IS_UNLOCKED = `(
      l.xmax = '0'::xid or (select true from millrace.leases k where k.job_id = l.job_id for update skip locked)
    )`

interface LeasedRun {
  readonly id: string
  readonly run: number
  readonly update: { readonly unstarted_claim?: number }
}

/** Of the runs that a statement did not settle, returns those whose leases still exist. */
export async function findSkipped<Run extends LeasedRun>(
  runner: Runner,
  missed: readonly Run[],
  worker: string,
): Promise<readonly Run[]> {
  const runs = JSON.stringify(missed.map(({ id, run }) => ({ id, run })))
  const rows = await runner.run(heldLeases, { runs, worker })
  const leases = new Map(rows.map((row) => [row.job_id, row]))
  return missed.filter(({ id, run, update }) => {
    const lease = leases.get(id)
    return lease?.run === run && (update.unstarted_claim ?? lease.claim) === lease.claim
  })
}

/** The backoff between the attempts for one locked lease. */
export interface LockWait {
  /** An earlier attempt may have committed. It may also be what holds the lock. */
  isUncertain: boolean
  /** It has lasted for about a second or more. */
  readonly isLong: boolean
  /** Resolves when the next attempt is due. Rejects if the caller is out of time, or soon after the signal aborts. */
  next(isOverdue: boolean): Promise<void>
}

const BACKOFF_MS = { min: 5, max: 500 }
// A shutdown hands back runs whose transactions are still being rolled back.
const SHUTDOWN_TIMEOUT_MS = 5_000

export function createLockWait(id: string, signal: AbortSignal): LockWait {
  let backoffMs = BACKOFF_MS.min
  let sinceAbortMs = 0
  const lockWait: LockWait = {
    isUncertain: false,
    get isLong() {
      return backoffMs === BACKOFF_MS.max
    },
    async next(isOverdue) {
      if (isOverdue || sinceAbortMs >= SHUTDOWN_TIMEOUT_MS) {
        throw clientError(
          `another transaction has locked the lease of job ${id}. End that transaction, and try again.`,
          {
            sqlstate: LOCK_NOT_AVAILABLE,
            retryable: true,
            unsent: false,
            outcomeUnknown: lockWait.isUncertain,
          },
        )
      }
      // On the machine's timers, like a wait in the server: a lock also ends while a manual clock stands still.
      await pause(backoffMs)
      if (signal.aborted) sinceAbortMs += backoffMs
      backoffMs = Math.min(BACKOFF_MS.max, backoffMs * 2)
    },
  }
  return lockWait
}
