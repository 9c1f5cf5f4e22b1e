import type { Executor, Lane } from './executor.ts'
import type { Purpose } from './lane-traits.ts'

/**
 * Several connections of one purpose, for work that runs the caller's own code in between. New work
 * takes the least busy one and never waits for a free one: the caller's code may use the same
 * purpose again, and would then wait for itself. Connections open when they are needed.
 */
export interface LeastBusyLane {
  run<T>(work: (lane: Lane) => Promise<T>): Promise<T>
}

const MAX_LANES = 4

/**
 * Lanes for a transaction that stays open while the caller's iterable is read. Under a budget there may be no
 * connection for it, and a handler that holds the last one must not wait. Then `work` gets the lane `purpose`,
 * which others share, and has to read its input before it begins the transaction.
 */
export interface DedicatedLanes {
  run<T>(work: (lane: Lane, isShared: boolean) => Promise<T>): Promise<T>
}

export function createDedicatedLanes(
  executor: Executor,
  purpose: 'enqueue many' | 'publish many',
): DedicatedLanes {
  const { closing } = executor
  // A move would wait for the open transaction, and all other calls for the move, including those of the iterable.
  if (executor.distribution !== undefined)
    return { run: (work) => work(executor.lane(purpose), true) }
  const dedicated: Purpose = `${purpose} apart`
  if (executor.budget.max === null) {
    const leastBusy = createLeastBusyLane(executor, dedicated)
    return { run: (work) => leastBusy.run((lane) => work(lane, false)) }
  }
  const busy = new Set<number>()
  return {
    async run(work) {
      const { budget } = executor
      if (!budget.isAvailable) return work(executor.lane(purpose), true)
      const permit = await budget.acquire(closing.cutOff)
      let index = 0
      while (busy.has(index)) index += 1
      busy.add(index)
      try {
        return await work(executor.lane(dedicated, index), false)
      } finally {
        await executor.disconnect(dedicated, index)
        busy.delete(index)
        permit.release()
      }
    },
  }
}

export function createLeastBusyLane(executor: Executor, purpose: Purpose): LeastBusyLane {
  const count = executor.engine.isSingleConnection ? 1 : MAX_LANES
  const busy: number[] = Array.from({ length: count }, () => 0)
  return {
    async run(work) {
      const index = busy.indexOf(Math.min(...busy))
      busy[index] = (busy[index] ?? 0) + 1
      try {
        return await work(executor.lane(purpose, index))
      } finally {
        busy[index] = (busy[index] ?? 1) - 1
      }
    },
  }
}
