import type { ActiveRun } from '../run/active-run.ts'
import type { Caller } from './callers.ts'
import { pollDelay } from './real-time.ts'

/** The calls of `pause()` that wait for runs to end. */
export interface PauseWaiters {
  /** Resolves when no run is left. If a run awaits it: when all that are left do so. */
  wait(currentCaller: () => Caller | undefined): Promise<void>
  /** Ends all waits. */
  release(): void
}

export interface PauseWaitersOptions {
  readonly active: () => readonly ActiveRun[]
  /** Whether the database knows of the pause, and has no other leases of this worker than those of active runs. */
  readonly isWritten: () => boolean
}

interface Waiter {
  caller?: Caller | undefined
  isReleased: boolean
}

export function createPauseWaiters({ active, isWritten }: PauseWaitersOptions): PauseWaiters {
  const waiters = new Set<Waiter>()

  function check(waiter: Waiter): void {
    const runs = active()
    if (runs.length === 0) waiter.isReleased ||= isWritten()
    else if (waiter.caller !== undefined && areAllCallers(runs, waiters) && isWritten()) {
      // Together, or each would wait for the end of those that were released before it.
      for (const each of waiters) each.isReleased ||= each.caller !== undefined
    }
  }

  return {
    async wait(currentCaller) {
      const waiter: Waiter = { isReleased: false }
      waiters.add(waiter)
      for (let checks = 0; !waiter.isReleased; checks += 1) {
        await pollDelay(checks)
        // Each time, because a handler may await the promise only later.
        waiter.caller ??= currentCaller()
        if (!waiter.isReleased) check(waiter)
      }
      waiters.delete(waiter)
    },
    release() {
      for (const waiter of waiters) waiter.isReleased = true
    },
  }
}

/** Whether there is a waiting caller for each run. One caller stands for all runs of its batch. */
function areAllCallers(runs: readonly ActiveRun[], waiters: Iterable<Waiter>): boolean {
  const left = [...new Map(runs.map((run) => [run.batchCall ?? run, run.kind])).values()]
  let ofAnyKind = 0
  for (const { caller, isReleased } of waiters) {
    if (caller === undefined || isReleased) continue
    if (caller.kind === undefined) ofAnyKind += 1
    else if (left.includes(caller.kind)) left.splice(left.indexOf(caller.kind), 1)
  }
  return left.length <= ofAnyKind
}
