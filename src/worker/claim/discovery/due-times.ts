import type { StoredQueue } from '../../../core/stored-queue.ts'

/** Names and when they are due, the earliest first. A binary heap, because there may be many thousands. */
export interface DueTimes {
  add(due: number, name: StoredQueue): void
  /** When the first one is due; null if there is none. */
  readonly first: number | null
  /** Removes and returns those that are due by then. */
  until(now: number): readonly StoredQueue[]
}

interface Entry {
  readonly due: number
  readonly name: StoredQueue
}

export function createDueTimes(): DueTimes {
  const entries: Entry[] = []

  function isBefore(one: number, other: number): boolean {
    return dueAt(one) < dueAt(other)
  }

  /** Infinity past the end. */
  function dueAt(index: number): number {
    return entries[index]?.due ?? Number.POSITIVE_INFINITY
  }

  function swap(one: number, other: number): void {
    const [a, b] = [entries[one], entries[other]]
    if (a !== undefined && b !== undefined) [entries[one], entries[other]] = [b, a]
  }

  function pop(): StoredQueue {
    const name = entries[0]?.name ?? ''
    const last = entries.pop()
    if (last !== undefined && entries.length > 0) entries[0] = last
    for (let at = 0; ;) {
      const left = at * 2 + 1
      const smallest = isBefore(left + 1, left) ? left + 1 : left
      if (!isBefore(smallest, at)) return name
      swap(at, smallest)
      at = smallest
    }
  }

  return {
    add(due, name) {
      let at = entries.push({ due, name }) - 1
      while (at > 0) {
        const parent = (at - 1) >> 1
        if (!isBefore(at, parent)) return
        swap(at, parent)
        at = parent
      }
    },
    get first() {
      return entries[0]?.due ?? null
    },
    until(now) {
      const names: StoredQueue[] = []
      while (dueAt(0) <= now) names.push(pop())
      return names
    },
  }
}
