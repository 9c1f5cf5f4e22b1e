import type { HandledKind } from '../handlers.ts'
import type { QueueCaps } from './queues/served-queues.ts'

/**
 * How many more jobs a worker can take. It has a number of slots (`concurrency`), and queues and kinds may
 * have limits of their own. A claimed job that waits for a slot counts as if it was running. If a queue or
 * a kind is at its limit, the worker does not claim its jobs, so that other workers can.
 */
export interface Slots {
  /** How many more jobs to claim now. 0 while enough jobs wait for a slot. */
  free(): number
  /**
   * How many more runs the kind, or the queue, may have. Without a limit it is all that the worker can
   * take, as it was when `free` was last called, so that the numbers of one claim fit together.
   */
  freeOfKind(kind: string): number
  freeOfQueue(queue: string): number
  take(kind: string, queue: string): void
  give(kind: string, queue: string): void
  /** How many jobs are running. Those that wait for a slot are not counted. */
  readonly busy: number
  /** How many more jobs could begin at once. */
  readonly idle: number
}

const NONE = (): number => 0

export interface SlotOptions {
  readonly concurrency: number
  readonly kinds: ReadonlyMap<string, HandledKind>
  /** The limits of the queues that have one. */
  readonly queueCaps: QueueCaps
  /** How many jobs may be claimed to wait for a slot. */
  readonly ahead?: ((isFull: boolean) => number) | undefined
}

export function createSlots(options: SlotOptions): Slots {
  const { concurrency, kinds, queueCaps, ahead = NONE } = options
  const ofKind = counts(
    [...kinds].flatMap(([name, kind]) => (kind.concurrency === null ? [] : [name])),
  )
  const ofQueue = new Map<string, number>()
  let taken = 0
  let mostWaiting = 0

  function room(): number {
    return Math.max(0, concurrency + mostWaiting - taken)
  }

  function within(cap: number | null | undefined, used: number): number {
    return Math.max(0, Math.min((cap ?? Number.POSITIVE_INFINITY) - used, room()))
  }

  /** A pattern with a limit may match ever new queues, so queues without runs are removed. */
  function countQueue(queue: string, by: number): void {
    if (queueCaps.size === 0 || queueCaps.get(queue) === undefined) return
    const taken = (ofQueue.get(queue) ?? 0) + by
    if (taken === 0) ofQueue.delete(queue)
    else ofQueue.set(queue, taken)
  }

  return {
    free() {
      mostWaiting = ahead(taken >= concurrency)
      const waiting = taken - concurrency
      // Claims again when half of the waiting jobs have begun, not after each one.
      return waiting > 0 && waiting * 2 > mostWaiting ? 0 : room()
    },
    freeOfKind: (kind) => within(kinds.get(kind)?.concurrency, ofKind.get(kind)?.taken ?? 0),
    freeOfQueue: (queue) => within(queueCaps.get(queue), ofQueue.get(queue) ?? 0),
    take(kind, queue) {
      taken += 1
      count(ofKind.get(kind), 1)
      countQueue(queue, 1)
    },
    give(kind, queue) {
      taken -= 1
      count(ofKind.get(kind), -1)
      countQueue(queue, -1)
    },
    get busy() {
      return Math.min(taken, concurrency)
    },
    get idle() {
      return Math.max(0, concurrency - taken)
    },
  }
}

interface Count {
  taken: number
}

/** Only kinds with a limit are counted. */
function counts(capped: Iterable<string>): ReadonlyMap<string, Count> {
  return new Map(Array.from(capped, (name) => [name, { taken: 0 }]))
}

function count(counted: Count | undefined, by: number): void {
  if (counted !== undefined) counted.taken += by
}
