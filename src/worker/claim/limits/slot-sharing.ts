import { toArrayLiteral } from '../../../core/array-literal.ts'
import { hasGroup, queueOf, storedText } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { Clock } from '../../../core/time/clock.ts'
import { createBatcher } from '../../../database/connections/batcher.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { claimedAtOf } from '../../claimed-row.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import { announceSlots } from './limit-statements.ts'
import type { LimitedQueues } from './limited-queues.ts'

/**
 * Passes the slots of a concurrency limit on. The worker that frees a slot knows of it first and would always take it
 * again, so a worker with other kinds would starve. Every two seconds it therefore offers a slot to the others by a
 * notification, and waits a moment. That slot nearly always belongs to the group with the shortest runs, so every ten
 * seconds it also offers each full group that it holds, when that run ends.
 */
export interface SlotSharing {
  /** A lease of this worker has ended. The end of the handler is too early: the lease still counts then. */
  onLeaseEnded(row: ClaimedRow): void
  /** Another worker has offered a slot. */
  onOffer(queue: StoredQueue): void
  /** Resolves when all offers are sent. */
  idle(): Promise<void>
}

export interface SlotSharingOptions {
  readonly clock: Clock
  readonly limits: Pick<LimitedQueues, 'has' | 'waits'>
  /** False: the worker will not take the slot again, so it offers every one. */
  readonly serves: (queue: StoredQueue) => boolean
  readonly lane: Runner
  readonly isListening: () => boolean
  readonly wake: () => void
  readonly onFailure: (error: unknown) => void
}

const OFFER_INTERVAL_MS = 2_000
const GROUP_OFFER_INTERVAL_MS = 10_000
const OFFER_DURATION_MS = 30

export function createSlotSharing(options: SlotSharingOptions): SlotSharing {
  const { clock, limits, lane, wake } = options
  const { waits } = limits
  const sending = createBatcher<StoredQueue, null>({ flush, bytes: () => 500 })
  const createdAt = clock.now()
  const nextOfferAt = new Map<string, number>()
  /** The queues whose offer is being sent. At a shutdown hundreds of runs may end together. */
  const offered = new Set<string>()

  function offer(queue: StoredQueue): void {
    offered.add(queueOf(queue))
    void sending.add(queue).finally(() => offered.delete(queueOf(queue)))
  }

  async function flush(queues: readonly StoredQueue[]): Promise<readonly null[]> {
    const names = toArrayLiteral([...new Set(queues)].map(storedText))
    await lane.run(announceSlots, { names }).catch(options.onFailure)
    return queues.map(() => null)
  }

  const intervalAt = (time: number): number =>
    Math.floor((time - createdAt) / GROUP_OFFER_INTERVAL_MS)

  // A worker prefetches only while other groups have room, so it does not take such a group again immediately.
  function isTimeToOfferGroup(row: ClaimedRow): boolean {
    const { queue, limitCheck, chainStartedAt } = row
    return (
      (limitCheck === undefined || chainStartedAt !== undefined) &&
      hasGroup(queue) &&
      intervalAt(claimedAtOf(row)) < intervalAt(clock.now()) &&
      waits.wasFull(queue)
    )
  }

  // The interval starts with the first run after an offer. Otherwise a worker would pass a slot on as soon as it got one.
  function isTimeToOffer(queue: string): boolean {
    const now = clock.elapsed()
    const at = nextOfferAt.get(queue)
    if (at === undefined) nextOfferAt.set(queue, now + OFFER_INTERVAL_MS)
    return at !== undefined && at <= now
  }

  return {
    onLeaseEnded(row) {
      const stored = row.queue
      if (!limits.has(stored)) return
      if (!options.serves(stored)) {
        if (options.isListening() && !offered.has(queueOf(stored))) offer(stored)
        return
      }
      const queue = queueOf(stored)
      const isTime = isTimeToOffer(queue) || isTimeToOfferGroup(row)
      const full = isTime ? [queue, stored].find(waits.wasFull) : undefined
      waits.freeSlot(stored)
      if (full !== undefined && options.isListening()) {
        nextOfferAt.delete(queue)
        if (!waits.has(full)) waits.add(full, OFFER_DURATION_MS)
        offer(stored)
      }
      wake()
    },
    onOffer(queue) {
      if (waits.freeSlot(queue)) wake()
    },
    idle: sending.idle,
  }
}
