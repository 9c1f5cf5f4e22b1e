import type { StoredQueue } from '../../../core/stored-queue.ts'

/**
 * What the groups of a tier have used, as in start-time fair queueing (ADR 59). Virtual time is measured in cost.
 * A group's tag is the virtual time of its next turn. It outlasts the group's jobs, so a break sheds no debt. It is
 * never before the present, so a break earns no credit.
 */
export interface Ledger {
  readonly time: number
  tagOf(name: StoredQueue): number
  charge(name: StoredQueue, cost: number): void
  advanceTo(time: number): void
  /** How far each group in debt is ahead of the present. */
  debts(): readonly (readonly [StoredQueue, number])[]
}

/** For each queue, the ledgers by tier. A tier is a priority, or `ALL_PRIORITIES`. */
export type Ledgers = Map<string, Map<number, Ledger>>

export const ALL_PRIORITIES = -1

// There may be a group for each order. At this size the half with the smallest debts is forgotten.
const MAX_TAGS = 100_000
const MIN_PRUNE_SIZE = 1_000

export function createLedger(): Ledger {
  let tags = new Map<StoredQueue, number>()
  let time = 0
  let pruneSize = MIN_PRUNE_SIZE
  const tagOf = (name: StoredQueue): number => Math.max(time, tags.get(name) ?? time)
  const inDebt = (): [StoredQueue, number][] => [...tags].filter(([, tag]) => tag > time)

  function prune(): void {
    const largestFirst = inDebt().toSorted((a, b) => b[1] - a[1])
    tags = new Map(largestFirst.slice(0, MAX_TAGS / 2))
    pruneSize = Math.max(MIN_PRUNE_SIZE, 2 * tags.size)
  }

  return {
    get time() {
      return time
    },
    tagOf,
    charge(name, cost) {
      if (tags.size >= pruneSize) prune()
      tags.set(name, tagOf(name) + cost)
    },
    advanceTo: (to) => void (time = Math.max(time, to)),
    debts: () => inDebt().map(([name, tag]) => [name, tag - time]),
  }
}
