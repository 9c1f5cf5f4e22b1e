import type { Clock } from '../../../core/time/clock.ts'
import type { TrackedRun } from '../../lease/tracked-runs.ts'

/**
 * Runs that were claimed before there was a slot for them, in the order of their claims. Their
 * leases are renewed like those of running jobs. A run is dropped before it starts if its lease is
 * lost, if its job is cancelled, or if it has waited far longer than expected. In the last case
 * another worker can claim the job.
 */
export interface WaitingRuns<Run extends WaitingRun> {
  add(run: Run): void
  /** These start before all that wait already. */
  addFirst(runs: readonly Run[]): void
  /** The next run that may start. Undefined if there is none. */
  next(now: number): Run | undefined
  some(matches: (run: Run) => boolean): boolean
  /** Puts back the runs for which this is true. */
  putBack(matches: (run: Run) => boolean): void
  /** Removes a run that has not started. */
  drop(run: Run, isLost: boolean): void
  readonly size: number
}

/** A claimed run that can be queued for a slot. */
export interface WaitingRun extends TrackedRun {
  isWaiting: boolean
}

export interface WaitingRunsOptions<Run extends WaitingRun> {
  readonly clock: Clock
  /**
   * A run was removed before it started. Its slot is free. If the lease is not lost, the caller has
   * to put the job back.
   */
  readonly onDropped: (run: Run, isLost: boolean) => void
}

// Well above the wait that prefetching plans for. Reached only if earlier runs are unusually slow.
const MAX_WAIT_MS = 500
// A run may start only while more than this fraction of its lease is left.
const MIN_LEASE_FRACTION = 0.25

export function createWaitingRuns<Run extends WaitingRun>(
  options: WaitingRunsOptions<Run>,
): WaitingRuns<Run> {
  const { clock, onDropped } = options
  let waiting: Run[] = []
  // Dequeuing only advances this index. With a long backlog the list is never empty,
  // so it is compacted whenever half of it has been taken.
  let head = 0
  let size = 0
  // How long the list was at the last sweep: the runs before that index have waited since then.
  let lengthAtLastSweep = 0
  // Except those before this index, which were added at the front since.
  let firstOld = 0
  let cancelSweep: (() => void) | undefined

  function remove(run: Run): void {
    run.isWaiting = false
    size -= 1
  }

  function drop(run: Run, isLost: boolean): void {
    if (!run.isWaiting) return
    remove(run)
    // Only dequeuing compacts the list, and that may not happen for a long time.
    if (size === 0) clear()
    onDropped(run, isLost)
  }

  function clear(): void {
    waiting = []
    head = 0
    lengthAtLastSweep = 0
  }

  function dequeue(): Run | undefined {
    while (head < waiting.length) {
      const run = waiting[head]
      head += 1
      if (head * 2 >= waiting.length) compact()
      if (run?.isWaiting === true) return run
    }
    return undefined
  }

  function compact(): void {
    waiting = waiting.slice(head)
    lengthAtLastSweep = Math.max(0, lengthAtLastSweep - head)
    firstOld = Math.max(0, firstOld - head)
    head = 0
  }

  function putBack(matches: (run: Run) => boolean): void {
    for (const run of waiting.slice(head)) if (matches(run)) drop(run, false)
  }

  function sweep(): void {
    cancelSweep = undefined
    for (const run of waiting.slice(Math.max(head, firstOld), lengthAtLastSweep)) drop(run, false)
    scheduleSweep()
  }

  function scheduleSweep(): void {
    if (size === 0 || cancelSweep !== undefined) return
    lengthAtLastSweep = waiting.length
    firstOld = 0
    cancelSweep = clock.after(MAX_WAIT_MS, sweep)
  }

  function unscheduleSweep(): void {
    cancelSweep?.()
    cancelSweep = undefined
  }

  return {
    add(run) {
      run.isWaiting = true
      waiting.push(run)
      size += 1
      scheduleSweep()
    },
    addFirst(runs) {
      for (const run of runs) run.isWaiting = true
      compact()
      waiting = [...runs, ...waiting]
      firstOld += runs.length
      lengthAtLastSweep += runs.length
      size += runs.length
      scheduleSweep()
    },
    next(now) {
      for (let run = dequeue(); run !== undefined; run = dequeue()) {
        // The process may have been busy, or suspended, for longer than the lease. Then
        // another worker may run the job. If too little is left of the lease, the run could
        // not end in time.
        if (hasTimeLeft(run.leaseEndsAt - now, run.leaseMs)) {
          remove(run)
          return run
        }
        drop(run, false)
      }
      unscheduleSweep()
      return undefined
    },
    some: (matches) => size > 0 && waiting.some((run) => run.isWaiting && matches(run)),
    putBack(matches) {
      putBack(matches)
      if (size === 0) unscheduleSweep()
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
