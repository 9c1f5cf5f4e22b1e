import { createPendingWork } from '../../../core/async/pending-work.ts'
import { queueOf, storedText } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { Clock } from '../../../core/time/clock.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { announceWorker } from '../loop/replica-statements.ts'
import type { LimitedQueues } from './limited-queues.ts'

/**
 * Passes the slots of a concurrency limit on. The worker that frees a slot knows of it first and would always take it
 * again, so a worker with other kinds would starve. Every two seconds it therefore offers a slot to the others by a
 * notification, and waits a moment.
 */
export interface SlotSharing {
  /** A lease of this worker has ended. The end of the handler is too early: the lease still counts then. */
  onLeaseEnded(queue: StoredQueue): void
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
const OFFER_DURATION_MS = 30

export function createSlotSharing(options: SlotSharingOptions): SlotSharing {
  const { clock, limits, lane, wake } = options
  const { waits } = limits
  const sending = createPendingWork()
  const nextOfferAt = new Map<string, number>()
  /** The queues whose offer is being sent. At a shutdown hundreds of runs may end together. */
  const offered = new Set<string>()

  function offer(queue: StoredQueue): void {
    offered.add(queueOf(queue))
    const sent = lane.run(announceWorker, { hint: `slot ${storedText(queue)}` })
    void sending.track(sent.catch(options.onFailure).finally(() => offered.delete(queueOf(queue))))
  }

  // The interval starts with the first run after an offer. Otherwise a worker would pass a slot on as soon as it got one.
  function isTimeToOffer(queue: string): boolean {
    const now = clock.elapsed()
    const at = nextOfferAt.get(queue)
    if (at === undefined) nextOfferAt.set(queue, now + OFFER_INTERVAL_MS)
    return at !== undefined && at <= now
  }

  return {
    onLeaseEnded(stored) {
      if (!limits.has(stored)) return
      if (!options.serves(stored)) {
        if (options.isListening() && !offered.has(queueOf(stored))) offer(stored)
        return
      }
      const queue = queueOf(stored)
      const full = isTimeToOffer(queue) ? [queue, stored].find(waits.wasFull) : undefined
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
