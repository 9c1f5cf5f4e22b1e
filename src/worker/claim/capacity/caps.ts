import type { HandledKind } from '../../handlers.ts'
import type { QueueCaps } from '../discovery/served-queues.ts'
import { RunRate } from './prefetch.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { queueOf } from '../../../core/stored-queue.ts'

/** The `concurrency` of one kind or one queue in this worker. */
export interface Cap {
  readonly max: number
  /** Its jobs in this worker, running or prefetched. */
  taken: number
  readonly rate: RunRate
}

export interface Caps {
  /** False: no kind or queue has a cap. */
  readonly exist: boolean
  ofKind(kind: string): Cap | undefined
  ofQueue(queue: StoredQueue): Cap | undefined
  /** Those that apply to a job. */
  of(job: { readonly kind: string; readonly queue: StoredQueue }): readonly Cap[]
  /** How many more jobs to claim under the cap. 0 while enough of them wait. */
  room(cap: Cap): number
  /** Remembers the caps that have no room. Returns whether there are any. */
  watchFull(): boolean
  /** Whether one of those has room again. */
  hasReopened(): boolean
  /** Replaces the caps of queues. */
  setQueueCaps(queueCaps: QueueCaps, held: HeldJobs): void
}

/** The jobs that have a slot. They count for new caps, too. */
export interface HeldJobs {
  /** The queue of each. */
  readonly taken: readonly StoredQueue[]
  readonly running: readonly { readonly queue: StoredQueue; readonly startedAt: number }[]
}

export interface CapsOptions {
  readonly kinds: ReadonlyMap<string, HandledKind>
  /** The caps of the queues that have one. */
  readonly queueCaps: QueueCaps
  /** How many jobs may be claimed to wait for a slot. Default: none. */
  readonly ahead?: ((isFull: boolean, rate?: RunRate) => number) | undefined
}

const NO_CAPS: readonly Cap[] = []
// A pattern with a cap may match an unbounded number of queues. Beyond this number those without
// jobs are evicted.
const MAX_QUEUES = 200

export function createCaps(options: CapsOptions): Caps {
  const { kinds, ahead } = options
  let { queueCaps } = options
  const byKind = new Map<string, Cap>()
  for (const [name, { concurrency }] of kinds)
    if (concurrency !== null) byKind.set(name, createCap(concurrency))
  const byQueue = new Map<string, Cap>()
  // A batch needs room under the cap of its queue, and prefetched jobs would never leave any.
  const hasBatches = [...kinds.values()].some(({ batch }) => batch !== undefined)
  let evictAt = MAX_QUEUES
  let full = NO_CAPS

  /** The groups of a queue share its cap. */
  function ofQueue(stored: StoredQueue): Cap | undefined {
    if (queueCaps.size === 0) return undefined
    const queue = queueOf(stored)
    const known = byQueue.get(queue)
    const max = known === undefined ? queueCaps.get(queue) : undefined
    if (max === undefined) return known
    if (byQueue.size >= evictAt) {
      for (const [name, { taken }] of byQueue) if (taken === 0) byQueue.delete(name)
      evictAt = MAX_QUEUES + 2 * byQueue.size
    }
    const cap = createCap(max)
    byQueue.set(queue, cap)
    return cap
  }

  function room({ max, taken, rate }: Cap): number {
    const mayPrefetch = ahead !== undefined && !(hasBatches && queueCaps.size > 0)
    return roomOf(max, taken, mayPrefetch ? ahead(taken >= max, rate) : 0)
  }

  const caps: Caps & { exist: boolean } = {
    exist: byKind.size > 0 || queueCaps.size > 0,
    ofKind: (kind) => byKind.get(kind),
    ofQueue,
    of: ({ kind, queue }) =>
      caps.exist ? [byKind.get(kind), ofQueue(queue)].filter((cap) => cap !== undefined) : NO_CAPS,
    room,
    watchFull() {
      if (caps.exist)
        full = [...byKind.values(), ...byQueue.values()].filter(
          (cap) => cap.taken >= cap.max && room(cap) === 0,
        )
      return full.length > 0
    },
    hasReopened: () => full.some((cap) => room(cap) > 0),
    setQueueCaps(changed, { taken, running }) {
      queueCaps = changed
      byQueue.clear()
      full = NO_CAPS
      caps.exist = byKind.size > 0 || queueCaps.size > 0
      for (const queue of taken) {
        const cap = ofQueue(queue)
        if (cap !== undefined) cap.taken += 1
      }
      for (const { queue, startedAt } of running) ofQueue(queue)?.rate.started(startedAt)
    },
  }
  return caps
}

/**
 * How many more jobs to claim. The worker claims again when half of the waiting jobs have started,
 * not after each.
 */
export function roomOf(slots: number, taken: number, maxWaiting: number): number {
  const waiting = taken - slots
  return waiting > 0 && waiting * 2 > maxWaiting ? 0 : Math.max(0, maxWaiting - waiting)
}

function createCap(max: number): Cap {
  return { max, taken: 0, rate: new RunRate(max) }
}
