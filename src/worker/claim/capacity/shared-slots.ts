import { queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { WorkerSetup } from '../../options.ts'
import type { Share } from './quota.ts'
import { createReservation } from './reservation.ts'
import type { Reservation, ReservationOptions } from './reservation.ts'
import type { SlotPool } from './slot-pool.ts'
import { createSlots } from './slots.ts'
import type { Slots } from './slots.ts'

/** A member's part of a `SlotPool`. */
export interface SharedSlots extends Pick<SlotPool, 'forming'> {
  /** They replace those of an ordinary worker. */
  readonly slots: Slots
  readonly reservation: Reservation
  /** The member may run as many jobs as this has `held`. */
  readonly share: Share
  ofKind(kind: string): Share | undefined
  ofQueue(queue: StoredQueue): Share | undefined
  /** Whether a claimed job must be put back, because other members have used its expired reservation. */
  mustPutBack(row: ClaimedRow, isLimited: boolean): boolean
  /** To be called when the concurrency has changed. Above a lower one, only the `busy` slots are kept. */
  resize(busy: number): void
  /** To be called when the caps of queues have changed, with the queue of each job that the member has. */
  recount(taken: readonly StoredQueue[]): void
}

export function createSharedSlots(setup: WorkerSetup, options: ReservationOptions): SharedSlots {
  const { pool, clock } = options
  const own = createSlots({
    ...setup,
    // Nothing is prefetched beyond a cap, so the claims alone keep its total.
    ahead: (isFull, capRate) => (capRate === undefined ? pool.prefetch.maxWaiting(isFull) : 0),
  })
  const { caps } = own
  const reservation = createReservation(options, () => !own.loads.total.isQuick(clock.now()))
  const { shareOf, roomIn } = reservation
  const share = shareOf(pool.slots)
  const byKind = new Map([...pool.kinds].map(([kind, quota]) => [kind, shareOf(quota)]))
  let wasExpired = false

  const ofQueue = (queue: StoredQueue): Share | undefined =>
    caps.ofQueue(queue) && shareOf(pool.ofQueue(queueOf(queue)))

  function capsOf(kind: string, queue: StoredQueue): readonly Share[] {
    return [caps.ofKind(kind) && byKind.get(kind), ofQueue(queue)].filter(
      (cap) => cap !== undefined,
    )
  }

  function count(kind: string, queue: StoredQueue, by: number): void {
    share.count(by)
    if (caps.exist) for (const cap of capsOf(kind, queue)) cap.count(by)
  }

  function withinClaim(jobs: number, mayWait = true): number {
    const { claim } = reservation
    return claim === undefined ? jobs : Math.min(jobs, share.room + (mayWait ? claim.ahead : 0))
  }

  return {
    reservation,
    share,
    forming: pool.forming,
    ofKind: (kind) => byKind.get(kind),
    ofQueue,
    mustPutBack: ({ kind, queue }, isLimited) =>
      (isLimited && wasExpired && isExceeded(share)) ||
      (caps.exist && capsOf(kind, queue).some(isExceeded)),
    resize(busy) {
      if (pool.slots.free < 0) reservation.expire()
      share.hold(pool.slots.free < 0 ? Math.min(busy, share.held) : share.held)
    },
    recount(taken) {
      for (const cap of [...pool.queues.values()].map(shareOf)) cap.count(-cap.taken)
      for (const cap of taken.map(ofQueue)) {
        cap?.hold(cap.taken + 1)
        cap?.count(1)
      }
    },
    slots: {
      ...own,
      free: () => withinClaim(own.free()),
      freeOfKind: (kind) => roomIn(byKind.get(kind), withinClaim(own.freeOfKind(kind))),
      freeOfQueue: (queue) => roomIn(ofQueue(queue), withinClaim(own.freeOfQueue(queue))),
      immediate(queue) {
        const jobs = own.immediate(queue)
        return withinClaim(jobs, jobs > own.idle)
      },
      take(kind, queue) {
        wasExpired = reservation.claim?.isExpired === true
        own.take(kind, queue)
        count(kind, queue, 1)
      },
      release(kind, queue) {
        own.release(kind, queue)
        count(kind, queue, -1)
      },
      park(jobs) {
        own.park(jobs)
        share.count(-jobs)
      },
      // Of all members, so that one whose jobs wait sees that its worker is full.
      get busy() {
        return Math.min(pool.slots.taken, setup.concurrency)
      },
      get idle() {
        return withinClaim(own.idle, false)
      },
      get capacity() {
        return own.capacity
      },
    },
  }
}

function isExceeded({ taken, held, quota }: Share): boolean {
  return taken > held + Math.min(0, quota.free)
}
