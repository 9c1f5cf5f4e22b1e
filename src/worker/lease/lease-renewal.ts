import { createSleeper } from '../../core/async/wait.ts'
import { MAX_TIMER_MS } from '../../core/time/clock.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { LeaseLostError } from '../../errors.ts'
import { heldLeases, renewLeases } from './lease-statements.ts'
import type { HeldRow } from './lease-statements.ts'
import { expiredLeaseError } from './tracked-runs.ts'
import type { TrackedRun, TrackedRuns } from './tracked-runs.ts'
import type { Shared } from '../worker-context.ts'

/**
 * A lease says which worker may run a job, and until when. While a job is in this worker, its lease is
 * renewed each time a third of it has passed. If another worker has taken the job, or the lease could
 * not be renewed in time, the run is aborted through its signal.
 *
 * Renewal has its own connection, so that it waits neither for a long settlement nor for
 * transactions of the application. If the process was suspended, its leases may look as if they had
 * expired. It renews them before it aborts any run, because a job that no other worker took still
 * belongs to this one.
 */
export interface LeaseRenewal {
  /** Renews until `stop`. */
  run(): Promise<void>
  /** Checks which leases still exist, without renewing them, and aborts the runs of the others. */
  check(): Promise<void>
  /** A run was added whose lease may need renewal, or may end, sooner than those before. */
  onRunAdded(run: TrackedRun): void
  stop(): void
}

export interface LeaseRenewalOptions extends Shared<'worker' | 'clock'> {
  /** How far the clock may be behind, in milliseconds. */
  readonly errorMs: () => number
  readonly lane: Lane
  readonly tracked: TrackedRuns
  /** Grows when the clock jumped. Then all leases are renewed before any run is aborted. */
  readonly clockJumps: () => number
  /**
   * True while the transaction of a run holds the only connection. Then renewals count as
   * successful.
   */
  readonly isHeld: () => boolean
  /** Receives renewal errors. Failed renewals are retried. */
  readonly onFailure: (error: unknown) => void
}

/** Other workers take a job only when its lease has been expired for this long. */
export const LEASE_GRACE_MS = 1_000

const RETRY_DELAY_MS = 1_000
// Leases that are nearly due are renewed with those that are due, in one statement.
const EARLY_SHARE = 0.05
// A run is aborted this long before the end of its lease, and no more than a tenth of the lease.
const ABORT_MARGIN_MS = 100
const ABORT_MARGIN_SHARE = 0.1
// While there are runs, the timer fires this often, to notice whether the process was suspended.
const CHECK_INTERVAL_MS = 1_000
// A busy event loop delays a timer by less than this.
const SUSPEND_THRESHOLD_MS = 1_000
// Time for the first renewal of a run whose lease ended while the process was suspended.
const MIN_EXTENSION_MS = 500

export function createLeaseRenewal(options: LeaseRenewalOptions): LeaseRenewal {
  const { worker, clock, lane, tracked } = options
  const sleeper = createSleeper(clock)
  let stopped = false
  let nextRenewal = Number.POSITIVE_INFINITY
  let nextAbort = Number.POSITIVE_INFINITY
  let nextCheck = Number.POSITIVE_INFINITY
  let cancelCheck: (() => void) | undefined
  let jumpsSeen = options.clockJumps()

  async function run(): Promise<void> {
    while (!stopped) {
      scheduleCheck()
      nextRenewal = earliest((each) => each.renewAt)
      await sleeper.sleep(Math.min(nextRenewal - clock.now(), MAX_TIMER_MS))
      extendAfterJump()
      if (!stopped) await renewDue()
    }
    cancelCheck?.()
  }

  async function renewDue(): Promise<void> {
    const now = clock.now()
    const due = [...tracked.all()].filter(
      (each) => !each.isLeaseLost && each.renewAt - each.leaseMs * EARLY_SHARE <= now,
    )
    if (due.length === 0) return
    if (options.isHeld()) {
      countAsRenewed(due)
      scheduleCheck()
      return
    }
    for (const each of due) each.renewAt = now + Math.min(RETRY_DELAY_MS, each.leaseMs / 3)
    scheduleCheck()
    try {
      const missing = applyRenewals(due, await lane.run(renewLeases, parametersOf(due)))
      if (missing.length > 0) abortLost(missing, await lane.run(heldLeases, parametersOf(missing)))
    } catch (error) {
      options.onFailure(error)
    }
  }

  async function check(): Promise<void> {
    const active = [...tracked.all()].filter((each) => !each.isEnded)
    if (active.length > 0) abortLost(active, await lane.run(heldLeases, parametersOf(active)))
  }

  /** No worker can take a job while the only connection is held. The real renewal follows soon. */
  function countAsRenewed(runs: readonly TrackedRun[]): void {
    const now = clock.now()
    for (const each of runs) {
      each.leaseEndsAt = now + each.leaseMs
      each.extendedUntil = undefined
      each.renewAt = now + Math.min(RETRY_DELAY_MS, each.leaseMs / 3)
    }
  }

  /** Sets the new ends of the leases, and returns the runs that were not renewed. */
  function applyRenewals(
    due: readonly TrackedRun[],
    rows: readonly HeldRow[],
  ): readonly TrackedRun[] {
    const renewed = new Set<TrackedRun>()
    for (const row of rows) {
      const each = tracked.get(row.job_id, row.run)
      if (each === undefined) continue
      each.leaseEndsAt = row.lease_ends_at
      each.extendedUntil = undefined
      each.renewAt = row.lease_ends_at - (each.leaseMs * 2) / 3
      renewed.add(each)
    }
    return due.filter((each) => !renewed.has(each))
  }

  /** Aborts the runs whose leases are gone. Those that were only locked are renewed soon. */
  function abortLost(runs: readonly TrackedRun[], rows: readonly HeldRow[]): void {
    const held = new Set(rows.map((row) => tracked.get(row.job_id, row.run)))
    for (const each of runs) {
      if (!held.has(each)) {
        each.leaseGoneAt ??= clock.elapsed()
        abort(each)
      } else if (each.leaseGoneAt !== undefined) {
        // A failover lost the claim, and this worker has claimed the job again.
        each.leaseGoneAt = undefined
      }
    }
  }

  function parametersOf(runs: readonly TrackedRun[]): { runs: string; worker: string } {
    const pairs = runs.map(({ id, run: number }) => ({ id, run: number }))
    return { runs: JSON.stringify(pairs), worker }
  }

  /** Sets the timer that aborts runs at the end of their leases, even while a renewal hangs. */
  function scheduleCheck(): void {
    cancelCheck?.()
    nextAbort = earliest(abortTime)
    if (nextAbort === Number.POSITIVE_INFINITY) {
      nextCheck = nextAbort
      return
    }
    const now = clock.now()
    // If the check is very late, the process was suspended. Keep its time, so that the check notices.
    if (now - nextCheck <= SUSPEND_THRESHOLD_MS) {
      nextCheck = Math.max(now, Math.min(nextAbort, now + CHECK_INTERVAL_MS))
    }
    cancelCheck = clock.after(Math.max(0, nextCheck - now), () => {
      if (extendAfterJump()) sleeper.wake()
      abortOverdue()
      scheduleCheck()
    })
  }

  function abortOverdue(): void {
    const now = clock.now()
    const overdue = [...tracked.all()].filter((each) => !each.isLeaseLost && abortTime(each) <= now)
    if (options.isHeld()) countAsRenewed(overdue)
    else for (const each of overdue) abort(each)
  }

  /**
   * After the process was suspended, or the clock jumped, all leases are renewed at once. Until then each
   * run keeps the time that its lease had left. It gets that time only once between two renewals, because
   * each new connection counts as a jump too, and other workers may take the job.
   */
  function extendAfterJump(): boolean {
    const now = clock.now()
    const wasSuspended = now - nextCheck > SUSPEND_THRESHOLD_MS
    if (!wasSuspended && options.clockJumps() === jumpsSeen) return false
    jumpsSeen = options.clockJumps()
    const since = wasSuspended ? nextCheck : now
    nextCheck = now
    for (const each of tracked.all()) {
      each.renewAt = now
      const left = Math.min(leaseEnd(each) - since, each.leaseMs)
      each.extendedUntil ??= clock.elapsed() + Math.max(left, MIN_EXTENSION_MS)
    }
    return true
  }

  /** When to abort a run unless its lease is renewed before. */
  function abortTime(run: TrackedRun): number {
    const { extendedUntil } = run
    if (extendedUntil === undefined) return leaseEnd(run)
    return Math.max(leaseEnd(run), clock.now() + extendedUntil - clock.elapsed())
  }

  /**
   * Slightly before the lease ends. Other workers wait `LEASE_GRACE_MS` before they take the job, so our clock may
   * be late by that much. Any more is subtracted.
   *
   */
  function leaseEnd(run: TrackedRun): number {
    const late = Math.max(0, options.errorMs() - LEASE_GRACE_MS)
    return run.leaseEndsAt - Math.min(ABORT_MARGIN_MS, run.leaseMs * ABORT_MARGIN_SHARE) - late
  }

  /** The earliest of these times, over all runs that still have their lease. */
  function earliest(timeOf: (run: TrackedRun) => number): number {
    let found = Number.POSITIVE_INFINITY
    for (const each of tracked.all()) if (!each.isLeaseLost) found = Math.min(found, timeOf(each))
    return found
  }

  return {
    run,
    check,
    onRunAdded(each) {
      if (abortTime(each) < nextAbort) scheduleCheck()
      if (each.renewAt < nextRenewal) sleeper.wake()
    },
    stop() {
      stopped = true
      sleeper.wake()
    },
  }
}

/** Aborts a run once. If its handler has ended already, its settlement finds that the lease is lost. */
function abort(run: TrackedRun): void {
  if (run.isLeaseLost) return
  run.isLeaseLost = true
  if (run.isEnded) return
  const isGone = run.leaseGoneAt !== undefined
  run.abort(isGone ? new LeaseLostError(run.id, run.run) : expiredLeaseError(run))
}
