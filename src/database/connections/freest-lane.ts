import type { Executor, Lane } from './executor.ts'

/**
 * Several connections of one purpose, for work that runs the caller's own code in between. New work
 * takes the least busy one and never waits for a free one: the caller's code may use the same
 * purpose again, and would then wait for itself. Connections open when they are needed.
 */
export interface FreestLane {
  run<T>(work: (lane: Lane) => Promise<T>): Promise<T>
}

const MOST_LANES = 4

/**
 * Lanes for a transaction that stays open while the caller's iterable is read. Under a budget there may be no
 * connection for it, and a handler that holds the last one must not wait. Then `work` gets the lane `purpose`,
 * which others share, and has to read its input before it begins the transaction.
 */
export interface ApartLanes {
  run<T>(work: (lane: Lane, isShared: boolean) => Promise<T>): Promise<T>
}

export function createApartLanes(executor: Executor, purpose: string): ApartLanes {
  const { budget, closing } = executor
  const apart = `${purpose} apart`
  if (budget.max === null) {
    const freest = createFreestLane(executor, apart)
    return { run: (work) => freest.run((lane) => work(lane, false)) }
  }
  const busy = new Set<string>()
  return {
    async run(work) {
      if (!budget.isAvailable) return work(executor.lane(purpose), true)
      const permit = await budget.acquire(closing.cutOff)
      let name = apart
      for (let number = 2; busy.has(name); number += 1) name = `${apart} ${number}`
      busy.add(name)
      try {
        return await work(executor.lane(name), false)
      } finally {
        await executor.disconnect(name)
        busy.delete(name)
        permit.release()
      }
    },
  }
}

export function createFreestLane(executor: Executor, purpose: string): FreestLane {
  const count = executor.engine.isSingleConnection ? 1 : MOST_LANES
  const busy: number[] = Array.from({ length: count }, () => 0)
  return {
    async run(work) {
      const index = busy.indexOf(Math.min(...busy))
      busy[index] = (busy[index] ?? 0) + 1
      try {
        return await work(executor.lane(index === 0 ? purpose : `${purpose} ${index + 1}`))
      } finally {
        busy[index] = (busy[index] ?? 1) - 1
      }
    },
  }
}
