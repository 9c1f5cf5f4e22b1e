import type { Cap } from '../../claim/capacity/caps.ts'
import type { Slots } from '../../claim/capacity/slots.ts'
import { createWaitingRuns } from './waiting-runs.ts'
import type { WaitingRun, WaitingRuns, WaitingRunsOptions } from './waiting-runs.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'

interface CappedRun extends WaitingRun {
  readonly kind: string
  readonly queue: StoredQueue
}

export interface CappedRunsOptions<Run extends CappedRun> extends WaitingRunsOptions<Run> {
  readonly slots: Pick<Slots, 'caps' | 'park'>
  /** False: the job must be put back if it cannot start at once. */
  readonly canWait: (run: Run) => boolean
  /** A job was parked, which frees its worker slot for others. */
  readonly onParked: () => void
}

/**
 * The waiting runs of a worker with caps of kinds or queues. If the next run is at such a cap, it is parked
 * in that cap's wait list, and the runs behind it continue. `size` excludes the lists that are blocked.
 */
export function createCappedRuns<Run extends CappedRun>(
  options: CappedRunsOptions<Run>,
): WaitingRuns<Run> {
  const { clock, slots, onDropped } = options
  const main = createWaitingRuns(options)
  if (!slots.caps.exist) return main
  const waitLists = new Map<Cap, WaitingRuns<Run>>()
  const waitListOf = new Map<Run, WaitingRuns<Run>>()

  function park(run: Run, cap: Cap): void {
    const list =
      waitLists.get(cap) ??
      createWaitingRuns<Run>({
        clock,
        onDropped(dropped, isLost) {
          unpark(dropped)
          onDropped(dropped, isLost)
        },
      })
    waitLists.set(cap, list)
    waitListOf.set(run, list)
    list.add(run)
    slots.park(1)
    options.onParked()
  }

  function unpark(run: Run): void {
    if (waitListOf.delete(run)) slots.park(-1)
  }

  function unblockedList(): WaitingRuns<Run> | undefined {
    for (const [cap, list] of waitLists) {
      if (list.size > 0 && !isFull(cap)) return list
      if (list.size > 0) continue
      // Also cancels its timer.
      list.putBack(() => true)
      waitLists.delete(cap)
    }
    return undefined
  }

  return {
    add: main.add,
    addFirst: main.addFirst,
    next(now) {
      const run = (unblockedList() ?? main).next(now)
      if (run === undefined) return undefined
      unpark(run)
      const full = slots.caps.of(run).find(isFull)
      if (full === undefined) return run
      if (options.canWait(run)) park(run, full)
      else onDropped(run, false)
      return undefined
    },
    some: (matches) => [main, ...waitLists.values()].some((list) => list.some(matches)),
    putBack(matches) {
      for (const list of [main, ...waitLists.values()]) list.putBack(matches)
    },
    drop: (run, isLost) => (waitListOf.get(run) ?? main).drop(run, isLost),
    get size() {
      return main.size + (unblockedList()?.size ?? 0)
    },
  }
}

function isFull({ rate, max }: Cap): boolean {
  return rate.running >= max
}
