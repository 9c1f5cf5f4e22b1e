import type { Clock } from '../../core/time/clock.ts'
import type { TrackedRun } from '../lease/tracked-runs.ts'

/**
 * Runs that were claimed before there was a slot for them, in the order of their claims. Their
 * leases are renewed like those of running jobs. A run leaves without having started if its lease is
 * lost, if its job is cancelled, or if it has waited far longer than expected. In the last case
 * another worker can have the job.
 */
export interface WaitingRuns<Run extends WaitingRun> {
  add(run: Run): void
  /** The next run that may start. Undefined: there is none. */
  next(now: number): Run | undefined
  /** Puts back the runs for which this is true. */
  sendBack(matches: (run: Run) => boolean): void
  /** Removes a run that has not started. */
  drop(run: Run, isLost: boolean): void
  readonly size: number
}

/** A run that can wait here. */
export interface WaitingRun extends TrackedRun {
  isWaiting: boolean
}

export interface WaitingRunsOptions<Run extends WaitingRun> {
  readonly clock: Clock
  /**
   * A run was removed before it started. Its slot is free. If the lease is not lost, the caller has
   * to put the job back.
   */
  readonly onLeft: (run: Run, isLost: boolean) => void
}

// Much more than the prefetch expects: the runs before it took longer than usual.
const MAX_WAIT_MS = 500
// A run may start only while this fraction of its lease is left.
const MIN_LEASE_FRACTION = 0.25

export function createWaitingRuns<Run extends WaitingRun>(
  options: WaitingRunsOptions<Run>,
): WaitingRuns<Run> {
  const { clock, onLeft } = options
  let waiting: Run[] = []
  // The first run is taken by moving `front`. If there is a long backlog the list is never empty,
  // so it is compacted whenever half of it has been taken.
  let front = 0
  let size = 0
  // How long the list was at the last sweep: the runs before that index have waited since then.
  let swept = 0
  let cancelSweep: (() => void) | undefined

  function remove(run: Run): void {
    run.isWaiting = false
    size -= 1
  }

  function drop(run: Run, isLost: boolean): void {
    if (!run.isWaiting) return
    remove(run)
    // If no run is taken for a long time, `first` does not free the list.
    if (size === 0) clear()
    onLeft(run, isLost)
  }

  function clear(): void {
    waiting = []
    front = 0
    swept = 0
  }

  function first(): Run | undefined {
    while (front < waiting.length) {
      const run = waiting[front]
      front += 1
      if (front * 2 >= waiting.length) compact()
      if (run?.isWaiting === true) return run
    }
    return undefined
  }

  function compact(): void {
    waiting = waiting.slice(front)
    swept = Math.max(0, swept - front)
    front = 0
  }

  function sendBack(matches: (run: Run) => boolean): void {
    for (const run of waiting.slice(front)) if (matches(run)) drop(run, false)
  }

  function sweep(): void {
    cancelSweep = undefined
    for (const run of waiting.slice(front, Math.max(front, swept))) drop(run, false)
    sweepLater()
  }

  function sweepLater(): void {
    if (size === 0 || cancelSweep !== undefined) return
    swept = waiting.length
    cancelSweep = clock.after(MAX_WAIT_MS, sweep)
  }

  function endSweep(): void {
    cancelSweep?.()
    cancelSweep = undefined
  }

  return {
    add(run) {
      run.isWaiting = true
      waiting.push(run)
      size += 1
      sweepLater()
    },
    next(now) {
      for (let run = first(); run !== undefined; run = first()) {
        // The process may have been busy, or suspended, for longer than the lease. Then
        // another worker may run the job. If too little is left of the lease, the run could
        // not end in time.
        if (hasTimeLeft(run.leaseEndsAt - now, run.leaseMs)) {
          remove(run)
          return run
        }
        drop(run, false)
      }
      endSweep()
      return undefined
    },
    sendBack(matches) {
      sendBack(matches)
      if (size === 0) endSweep()
    },
    drop,
    get size() {
      return size
    },
  }
}

/** Whether a run that starts now can expect to end within its lease, or to renew it. */
export function hasTimeLeft(leftMs: number, leaseMs: number): boolean {
  return leftMs > leaseMs * MIN_LEASE_FRACTION
}
