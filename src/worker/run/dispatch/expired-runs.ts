import type { SharedSlots } from '../../claim/capacity/shared-slots.ts'
import type { ActiveRun } from '../execution/active-run.ts'

/**
 * In a fleet, runs whose leases have expired give up their slots, or one member's outage would stop
 * all others. They still count against the caps of their kind and queue.
 */
export interface ExpiredRuns {
  /** How many slots they have given up. A batch had one. */
  readonly size: number
  /** Frees the slots of those that have expired since the last call. Returns whether there were any. */
  check(active: readonly ActiveRun[]): boolean
  /** To be called after the slot of a run was released, which this undoes if it was free already. */
  ended(run: ActiveRun): void
}

export function createExpiredRuns({ slots, share }: SharedSlots): ExpiredRuns {
  // For each run or batch, how many of its runs have not ended.
  const freed = new Map<object, number>()
  return {
    get size() {
      return freed.size
    },
    check(active) {
      const expired = active.filter(hasExpired)
      if (expired.length === 0) return false
      const before = freed.size
      const skipped = new Set([
        ...freed.keys(),
        ...active.filter((run) => !hasExpired(run)).map(slotOf),
      ])
      for (const slot of expired.map(slotOf))
        if (!skipped.has(slot)) freed.set(slot, (freed.get(slot) ?? 0) + 1)
      const added = freed.size - before
      if (added === 0) return false
      slots.park(added)
      share.hold(share.held - added)
      return true
    },
    ended(run) {
      const runs = freed.get(slotOf(run))
      if (runs === undefined) return
      if (runs > 1) freed.set(slotOf(run), runs - 1)
      else {
        freed.delete(slotOf(run))
        slots.park(-1)
      }
    },
  }
}

function slotOf(run: ActiveRun): object {
  return run.batchCall ?? run
}

/** If the database has reported the lease as gone, as after a forced cancel, the member is not down. */
function hasExpired({ isLeaseLost, leaseGoneAt }: ActiveRun): boolean {
  return isLeaseLost && leaseGoneAt === undefined
}
