import { createCaps, roomOf } from './caps.ts'
import type { Cap, Caps, CapsOptions } from './caps.ts'

/**
 * How many more jobs a worker can take. It has a number of slots (`concurrency`), and queues and
 * kinds may have limits of their own. A claimed job that waits for a slot counts as if it was
 * running. If a queue or a kind is at its limit, the worker claims only those of its jobs that will
 * start soon, so that other workers can run the rest.
 */
export interface Slots {
  /** How many more jobs to claim now. 0 while enough jobs wait for a slot. */
  free(): number
  /**
   * How many more jobs of the kind, or the queue, to claim. Without a limit it is all that the worker can
   * take, as it was when `free` was last called, so that the numbers of one claim fit together.
   */
  freeOfKind(kind: string): number
  freeOfQueue(queue: string): number
  take(kind: string, queue: string): void
  release(kind: string, queue: string): void
  /**
   * This many more jobs wait for the limit of their kind or queue. They leave the worker's slots to
   * others.
   */
  park(count: number): void
  /** How many jobs are running. Those that wait for a slot are not counted. */
  readonly busy: number
  /** How many more jobs could start at once. */
  readonly idle: number
  readonly caps: Caps
}

export interface SlotOptions extends CapsOptions {
  readonly concurrency: number
}

export function createSlots(options: SlotOptions): Slots {
  const { concurrency, ahead } = options
  const caps = createCaps(options)
  let taken = 0
  let maxWaiting = 0

  function within(cap: Cap | undefined): number {
    const room = Math.max(0, concurrency + maxWaiting - taken)
    return cap === undefined ? room : Math.min(room, caps.room(cap))
  }

  function count(kind: string, queue: string, by: number): void {
    taken += by
    if (caps.exist) for (const cap of caps.of({ kind, queue })) cap.taken += by
  }

  return {
    caps,
    free() {
      maxWaiting = ahead?.(taken >= concurrency) ?? 0
      return roomOf(concurrency, taken, maxWaiting)
    },
    freeOfKind: (kind) => within(caps.ofKind(kind)),
    freeOfQueue: (queue) => within(caps.ofQueue(queue)),
    take: (kind, queue) => count(kind, queue, 1),
    release: (kind, queue) => count(kind, queue, -1),
    park(by) {
      taken -= by
    },
    get busy() {
      return Math.min(taken, concurrency)
    },
    get idle() {
      return Math.max(0, concurrency - taken)
    },
  }
}
