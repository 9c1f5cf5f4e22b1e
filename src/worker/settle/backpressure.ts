import type { Slots } from '../claim/slots.ts'
import type { Wakeup } from '../claim/wakeup.ts'
import type { HandledKind } from '../handlers.ts'

/**
 * Stops claims while too many outcomes wait to be written, because a kill repeats those jobs.
 *
 * A worker's capacity is its concurrency plus what it prefetches. Claims stop at three times that. The jobs that it has
 * by then, and those of a claim that has begun, still run. So it never holds more than five times its capacity.
 */
export interface Backpressure {
  /** A job has freed its slot, and its lease is not settled yet. */
  add(kind: string): void
  /** Wakes the claim loop if the worker is no longer behind. */
  remove(kind: string): void
  isBehind(): boolean
}

export interface BackpressureOptions {
  readonly kinds: ReadonlyMap<string, HandledKind>
  readonly slots: Pick<Slots, 'capacity'>
  readonly wakeup: Pick<Wakeup, 'wake'>
}

// Without any delay, one claim's outcomes are being written while those of the next one wait for that statement.
const CAPACITY_FACTOR = 3
// More would only take memory, whatever the capacity.
const MAX_UNSETTLED_JOBS = 2_000

export function createBackpressure({ kinds, slots, wakeup }: BackpressureOptions): Backpressure {
  let jobs = 0
  // The same in slots: a full batch counts as one.
  let weight = 0
  let wasBehind = false

  function count(kind: string, by: number): void {
    jobs += by
    // The reset keeps rounding errors from adding up.
    weight = jobs === 0 ? 0 : weight + by / (kinds.get(kind)?.batch?.size ?? 1)
  }

  function isBehind(): boolean {
    wasBehind = jobs >= MAX_UNSETTLED_JOBS || weight >= CAPACITY_FACTOR * slots.capacity
    return wasBehind
  }

  return {
    add: (kind) => count(kind, 1),
    remove(kind) {
      count(kind, -1)
      if (wasBehind && !isBehind()) wakeup.wake()
    },
    isBehind,
  }
}
