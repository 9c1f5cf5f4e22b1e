import { createCaps, roomOf } from './caps.ts'
import type { Cap, Caps, CapsOptions } from './caps.ts'
import { createLoads } from './loads.ts'
import type { Loads } from './loads.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'

/**
 * How many more jobs a worker can take. It has a number of slots (`concurrency`), and queues and
 * kinds may have caps of their own. A claimed job that waits for a slot counts as if it was
 * running. If a queue or a kind is at its cap, the worker claims only those of its jobs that will
 * start soon, so that other workers can run the rest.
 */
export interface Slots {
  /** How many more jobs to claim now. 0 while enough jobs wait for a slot. */
  free(): number
  /**
   * How many more jobs of the kind, or the queue, to claim. Without a cap it is all that the worker can
   * take, as it was when `free` was last called, so that the numbers of one claim fit together.
   */
  freeOfKind(kind: string): number
  freeOfQueue(queue: StoredQueue): number
  /**
   * How many jobs to claim that are not prefetched: those of limited queues, and batches. These are the idle slots. But
   * prefetched jobs would leave no slot idle, so after such a claim these jobs get a turn, and start before the waiting ones.
   * A limited `queue` gets no such turn after its own claim.
   */
  immediate(queue?: string): number
  /** A claim has taken jobs. `hasPrefetched`: more than there were idle slots, and not for `immediate` ones. */
  noteClaim(hasPrefetched: boolean, limitedQueue?: string): void
  /** Whether `immediate` has returned 0, and a slot is idle now. */
  hasBecomeIdle(): boolean
  take(kind: string, queue: StoredQueue): void
  release(kind: string, queue: StoredQueue): void
  /**
   * This many more jobs wait for the cap of their kind or queue. They leave the worker's slots to
   * others.
   */
  park(count: number): void
  /** How many jobs are running. Those that wait for a slot are not counted. */
  readonly busy: number
  /** How many more jobs could start at once. */
  readonly idle: number
  /** The concurrency plus the jobs that may be prefetched, as of the last call of `free`. */
  readonly capacity: number
  readonly caps: Caps
  /** `take` and `release` count jobs there, except those of batch handlers. */
  readonly loads: Loads
  resize(concurrency: number): void
}

/** What a claimer reads of the slots. */
export interface ClaimSlots extends Pick<
  Slots,
  'free' | 'freeOfKind' | 'freeOfQueue' | 'immediate' | 'noteClaim' | 'idle' | 'caps'
> {
  readonly isForBatches?: boolean
  /** For batches: how many jobs of the queue or group fit into the forming ones, and into this many new ones. */
  jobsIn?(name: StoredQueue, batches: number): number
  /**
   * For batches of one group: how many jobs to claim of each of the groups whose turn it is, for at most `max` new
   * batches. Omits those without room.
   */
  readonly sharesOf?:
    | ((names: readonly StoredQueue[], max?: number) => ReadonlyMap<StoredQueue, number>)
    | undefined
}

export interface SlotOptions extends CapsOptions {
  readonly concurrency: number
}

export function createSlots(options: SlotOptions): Slots {
  const { ahead, kinds } = options
  let { concurrency } = options
  const caps = createCaps(options)
  const loads = createLoads()
  let taken = 0
  let maxWaiting = 0
  let isTurnOwed = false
  let lastQueue: string | undefined
  let isIdleAwaited = false

  function within(cap: Cap | undefined): number {
    const room = Math.max(0, concurrency + maxWaiting - taken)
    return cap === undefined ? room : Math.min(room, caps.room(cap))
  }

  function count(kind: string, queue: StoredQueue, by: number): void {
    taken += by
    if (kinds.get(kind)?.batch === undefined) loads.ofGroup(queue).count(by)
    if (caps.exist) for (const cap of caps.of({ kind, queue })) cap.taken += by
  }

  return {
    caps,
    loads,
    free() {
      maxWaiting = ahead?.(taken >= concurrency) ?? 0
      return roomOf(concurrency, taken, maxWaiting)
    },
    freeOfKind: (kind) => within(caps.ofKind(kind)),
    freeOfQueue: (queue) => within(caps.ofQueue(queue)),
    immediate(queue) {
      const idle = Math.max(0, concurrency - taken)
      const hasTurn = isTurnOwed && (queue === undefined || queue !== lastQueue)
      const slots = hasTurn ? Math.min(concurrency, within(undefined)) : idle
      isIdleAwaited ||= slots === 0
      return slots
    },
    noteClaim(hasPrefetched, limitedQueue) {
      lastQueue = limitedQueue
      isTurnOwed = hasPrefetched
    },
    hasBecomeIdle() {
      const hasBecome = isIdleAwaited && taken < concurrency
      if (hasBecome) isIdleAwaited = false
      return hasBecome
    },
    take: (kind, queue) => count(kind, queue, 1),
    release: (kind, queue) => count(kind, queue, -1),
    park(by) {
      taken -= by
    },
    resize(to) {
      concurrency = to
    },
    get capacity() {
      return concurrency + maxWaiting
    },
    get busy() {
      return Math.min(taken, concurrency)
    },
    get idle() {
      return Math.max(0, concurrency - taken)
    },
  }
}
