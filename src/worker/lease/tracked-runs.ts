import { LeaseLostError } from '../../errors.ts'

/**
 * A run in this worker, from its claim until it is settled. Lease renewal renews the tracked runs,
 * recovery leaves them alone, and shutdown hands them back.
 */
export interface TrackedRun {
  readonly id: string
  readonly run: number
  readonly leaseMs: number
  /** Set by the claim or by the last renewal, in the time of the database. */
  leaseEndsAt: number
  /** When the next renewal is due. */
  renewAt: number
  /** Set when the clock jumped: the run is not aborted before this time of `Clock.elapsed`. */
  extendedUntil?: number | undefined
  /** The handler has ended. Its lease is renewed until the outcome is written, but nothing can be aborted. */
  isEnded: boolean
  /** The run was aborted because its lease is lost. */
  isLeaseLost: boolean
  /** Since when the database is known not to have its lease, in `Clock.elapsed`. */
  leaseGoneAt?: number | undefined
  abort(reason: Error): void
  /** Ends a run that must write nothing more, and frees its slot, even if the handler has not ended. */
  abandon(): void
}

export interface TrackedRuns {
  /** False if this run is tracked already. */
  add(run: TrackedRun): boolean
  /** Call it once for each run that was added. */
  remove(run: TrackedRun): void
  has(id: string, run: number): boolean
  /** Until `returned` resolves, `has` is true for this unstarted run, so that recovery does not take it for an interrupted one. */
  whileReturned(run: Pick<TrackedRun, 'id' | 'run'>, returned: Promise<void>): Promise<void>
  /** The run is over, but its lease is still there. When it is recovered, that counts as a failure. */
  leave(run: TrackedRun): void
  wasLeft(id: string, run: number): boolean
  get(id: string, run: number): TrackedRun | undefined
  all(): IterableIterator<TrackedRun>
  readonly size: number
  /** The shortest lease so far, in milliseconds; Infinity before the first run. */
  readonly shortestLease: number
  /** Called when a lease is shorter than all before it. */
  onShorterLease?: (() => void) | undefined
}

const expiries = new WeakSet<object>()

/** The reason of an abort at the end of a lease. No other worker may have taken the job, so the run may still record a result. */
export function expiredLeaseError({ id, run }: Pick<TrackedRun, 'id' | 'run'>): LeaseLostError {
  const error = new LeaseLostError(id, run)
  expiries.add(error)
  return error
}

export function isLeaseExpiry(reason: Error | undefined): boolean {
  return reason !== undefined && expiries.has(reason)
}

// So rarely that a copy costs less than an addition for each run.
const COPY_THRESHOLD = 4_000

/**
 * Runs are found by the job's id alone. A key made of id and run number would be a new string to hash at
 * each lookup. Two runs of one job are here only while the first has lost its lease and not ended yet.
 */
export function createTrackedRuns(): TrackedRuns {
  let latest = new Map<string, TrackedRun>()
  let added = 0
  /** Earlier runs of jobs whose latest run is in `latest`. */
  const others = new Set<TrackedRun>()
  // Never many: each is a handler that hangs in a transaction.
  const left = new Map<string, number>()
  const returning = new Map<string, number>()
  let shortestLease = Number.POSITIVE_INFINITY

  function get(id: string, run: number): TrackedRun | undefined {
    const found = latest.get(id)
    if (found === undefined || found.run === run || others.size === 0) {
      return found?.run === run ? found : undefined
    }
    for (const each of others) if (each.id === id && each.run === run) return each
    return undefined
  }

  /**
   * Replaces the Map by a copy, to help the garbage collector. When a Map is full, V8 gives it a new table,
   * and the old table refers to the new one. Once an old table is in the old space, all later ones are kept
   * until the next full collection, with all their runs. No old table refers to a copy.
   */
  function copyLatest(): void {
    latest = new Map(latest)
    added = 0
  }

  const tracked: TrackedRuns = {
    add(run) {
      const before = latest.get(run.id)
      if (before !== undefined) {
        if (get(run.id, run.run) !== undefined) return false
        others.add(before)
      }
      latest.set(run.id, run)
      added += 1
      if (added >= Math.max(COPY_THRESHOLD, latest.size)) copyLatest()
      if (run.leaseMs < shortestLease) {
        shortestLease = run.leaseMs
        tracked.onShorterLease?.()
      }
      return true
    },
    remove(run) {
      if (others.size === 0 || !others.delete(run)) latest.delete(run.id)
    },
    has: (id, run) => get(id, run) !== undefined || returning.get(id) === run,
    whileReturned({ id, run }, returned) {
      returning.set(id, run)
      return returned.finally(() => returning.delete(id))
    },
    leave: ({ id, run }) => void left.set(id, run),
    wasLeft: (id, run) => left.get(id) === run,
    get,
    *all() {
      yield* latest.values()
      yield* others
    },
    get size() {
      return latest.size + others.size
    },
    get shortestLease() {
      return shortestLease
    },
  }
  return tracked
}
