import { queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { Clock } from '../../../core/time/clock.ts'
import type { Contenders } from '../discovery/contenders.ts'
import type { Load } from './loads.ts'
import type { Prefetch } from './prefetch.ts'
import type { Share } from './quota.ts'
import type { Slots } from './slots.ts'

/**
 * Divides a worker's slots equally among the queues that have due jobs, and the share of a queue among its groups
 * (ADR 85). Turns alone would start them equally often, so the slowest jobs would collect all slots.
 */
export interface FairShares {
  /** The contenders of each claimer. */
  readonly claimers: Set<Contenders>
  /** The shares as of now. They are computed on demand, so they are valid only until the next `await`. */
  divide(): Division
  /** Whether all slots are taken, and no contender may prefetch. The claim loop calls it in each cycle. */
  isFull(): boolean
}

/** How many more jobs, or batches, a claim may take. */
export interface Division {
  ofQueue(queue: StoredQueue): number
  ofGroup(name: StoredQueue): number
}

export interface FairSharesOptions {
  readonly clock: Pick<Clock, 'now'>
  /** Only for a member of a fleet, which divides its part of the slots. */
  readonly share: Pick<Share, 'size'> | undefined
  readonly slots: Pick<Slots, 'loads' | 'caps' | 'idle' | 'busy' | 'capacity'>
  readonly prefetch: Pick<Prefetch, 'maxWaiting'>
  readonly concurrency: () => number
}

/** The slots of a worker or a queue, and the queues or groups that want them. */
interface Pool {
  readonly parent: Load
  readonly slots: number
  readonly idle: number
  readonly contenders: ReadonlySet<Load>
  /** These are all the slots of a member. Its quota keeps a lone contender from taking those of other members. */
  readonly isMember: boolean
}

type ShareOf = (load: Load) => number

// Up to this multiple of the worker's mean, a duration counts as similar.
const MAX_PEER_RATIO = 2
const UNLIMITED = Number.POSITIVE_INFINITY

export function createFairShares(options: FairSharesOptions): FairShares {
  const { slots, prefetch, concurrency } = options
  const { loads } = slots
  const claimers = new Set<Contenders>()

  const idleSlots = (): number => Math.max(0, slots.idle - loads.unrecorded)

  /** With more contenders than slots, each has a share of one, so the rest need not be read. */
  function contendersIn(queue: string | null): ReadonlySet<StoredQueue> {
    return new Set([...claimers].flatMap((each) => each.in(queue, concurrency() + 1)))
  }

  function divide(): Division & { hasRoom(): boolean } {
    loads.evictIfFull()
    const now = options.clock.now()
    const idle = idleSlots()
    const total = options.share?.size ?? concurrency()
    const isMember = options.share !== undefined
    const groupsByQueue = new Map<string, ReturnType<typeof divideGroups>>()
    let queues: ReturnType<typeof divideQueues> | undefined

    /** Beyond its share, it may prefetch the jobs that will soon start within it. */
    function roomOf(load: Load, shareOf: ShareOf): number {
      if (load.isQuick(now)) return UNLIMITED
      const share = shareOf(load)
      if (share === UNLIMITED) return UNLIMITED
      const runMs = load.runMs(now)
      // Many equal queues or groups would otherwise prefetch nothing, and need a claim for each job.
      const round = runMs <= MAX_PEER_RATIO * loads.total.runMs(now) ? Math.ceil : Math.floor
      const endsWithin = (ms: number): number => round((share * ms) / runMs)
      const ahead = Math.min(
        slots.capacity - concurrency(),
        prefetch.maxWaiting(false, { endsWithin }),
      )
      // It has the worker to itself, and the worker's own rate is more exact.
      if (ahead > 0 && share >= concurrency()) return UNLIMITED
      return Math.max(0, share + ahead - load.taken)
    }

    function divideQueues(): { readonly shareOf: ShareOf; readonly hasRoom: boolean } {
      const names = [...contendersIn(null)].map(queueOf)
      const contenders = new Set(names.map(loads.ofQueue))
      const pool = { parent: loads.total, slots: total, idle, contenders, isMember }
      const equal = equalShares(pool)
      const hasRoom = names.some(
        (name) => roomOf(loads.ofQueue(name), equal) > 0 && divideGroups(name, equal).hasRoom,
      )
      return {
        shareOf: hasRoom ? equal : withIdleSlots(pool, equal),
        hasRoom: hasRoom || names.length === 0,
      }
    }

    function divideGroups(
      queue: string,
      shareOfQueue: ShareOf,
    ): { readonly shareOf: ShareOf | undefined; readonly hasRoom: boolean } {
      const names = contendersIn(queue)
      if (names.size === 0) return { shareOf: undefined, hasRoom: true }
      const parent = loads.ofQueue(queue)
      const share = Math.min(shareOfQueue(parent), slots.caps.ofQueue(queue)?.max ?? UNLIMITED)
      const contenders = new Set([...names].map(loads.ofGroup))
      const pool = {
        parent,
        slots: Math.min(share, total, parent.ceiling),
        isMember: isMember && share === UNLIMITED,
        idle: Math.min(idle, share - parent.taken),
        contenders,
      }
      const equal = equalShares(pool)
      if (contenders.values().some((load) => roomOf(load, equal) > 0))
        return { shareOf: equal, hasRoom: true }
      return { shareOf: withIdleSlots(pool, equal), hasRoom: pool.idle > 0 }
    }

    const shareOfQueue: ShareOf = (load) => (queues ??= divideQueues()).shareOf(load)

    return {
      hasRoom: () => (queues ??= divideQueues()).hasRoom,
      ofQueue: (name) => roomOf(loads.ofQueue(queueOf(name)), shareOfQueue),
      ofGroup(name) {
        const load = loads.ofGroup(name)
        if (load.isQuick(now)) return UNLIMITED
        const { shareOf } = groupsByQueue.getOrInsertComputed(queueOf(name), (queue) =>
          divideGroups(queue, shareOfQueue),
        )
        return shareOf === undefined ? UNLIMITED : roomOf(load, shareOf)
      },
    }
  }

  return {
    claimers,
    divide,
    isFull() {
      const isBusy = idleSlots() === 0
      const isFull = isBusy && !divide().hasRoom()
      if (isBusy || slots.busy >= concurrency()) for (const each of claimers) each.endRound()
      return isFull
    },
  }
}

/**
 * The contenders share the slots that others leave, but each gets at least as many as if those were contenders too.
 * Shares are rounded down, because five hanging queues beside a sixth would otherwise take all ten slots.
 */
function equalShares({ parent, slots, contenders, isMember }: Pool): ShareOf {
  let taken = 0
  let holders = 0
  for (const load of contenders) {
    taken += load.taken
    holders += Math.min(1, load.taken)
  }
  return (load) => {
    const own = contenders.has(load) ? 0 : load.taken
    const count = contenders.size + (contenders.has(load) ? 0 : 1)
    const others = parent.holders - holders - Math.min(1, own)
    if (isMember && count + others === 1) return UNLIMITED
    const left = slots - (parent.taken - taken - own)
    // A claim that gets fewer jobs than it allows shows that a group is empty, and most new groups have one job.
    const min = load.ends === 0 && count > slots ? 2 : 1
    return Math.max(min, Math.floor(left / count), Math.floor(slots / (count + others)))
  }
}

/** No contender can use its equal share, so the idle slots go to those that hold the fewest. */
function withIdleSlots({ idle, contenders }: Pool, equal: ShareOf): ShareOf {
  if (idle <= 0) return equal
  if (contenders.size === 0) return (load) => Math.max(equal(load), load.taken + idle)
  const fewest = Math.min(...contenders.values().map(({ taken }) => taken))
  return (load) => Math.max(equal(load), fewest + Math.ceil(idle / contenders.size))
}
