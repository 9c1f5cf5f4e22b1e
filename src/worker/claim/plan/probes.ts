import type { WorkerSetup } from '../../options.ts'
import type { Cap, Caps } from '../capacity/caps.ts'
import type { ProbeRow } from '../send/due-rows.ts'
import type { QueueCaps } from '../discovery/served-queues.ts'
import { positionText } from './scan-positions.ts'
import type { ScanPositions } from './scan-positions.ts'
import type { Slots } from '../capacity/slots.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { HandledKind } from '../../handlers.ts'

/**
 * Kinds that are counted together. All kinds without a cap are one kind set, and each kind with a
 * cap is a kind set of its own.
 */
export interface KindSet {
  readonly kinds: readonly string[]
  /** Whether its one kind has a cap. */
  readonly capped: boolean
}

/** What a worker may claim at all. */
export interface ProbeSpace {
  /**
   * The queues that each claim probes. Empty if the worker first finds out which queues have due
   * jobs.
   */
  readonly queues: readonly StoredQueue[]
  readonly kindSets: readonly KindSet[]
  readonly queueCaps: Pick<QueueCaps, 'size'>
}

/** How many more runs a kind, or a queue, may have. */
export interface Room extends Pick<Slots, 'freeOfKind' | 'freeOfQueue'> {
  /** A further limit for one group. Here the name of a queue stands for its jobs without a group. */
  freeOfGroup?(name: StoredQueue): number
}

export type ProbeTest = (priority: number, kindSet: number) => boolean

export interface ClaimPlan {
  readonly rows: readonly ProbeRow[]
  /** Whether the statement has to count jobs, because there are caps or a queue rotates. */
  readonly mustCount: boolean
  readonly rotated: RotatedQueue | null
}

/** The queue whose priorities take turns in a claim (`fairness.ts`). */
export interface RotatedQueue {
  readonly queue: StoredQueue
  /** The slots, counted from 1, that are reserved for each priority. */
  readonly reservedSlots: ReadonlyMap<number, readonly number[]>
}

// If the response is lost, all jobs of the claim have to be returned.
export const MAX_CLAIM_SIZE = 1_000
/** For scans that also find jobs for which there is no free slot at the moment. */
export const ROOM_FOR_ALL: Room = {
  freeOfKind: () => MAX_CLAIM_SIZE,
  freeOfQueue: () => MAX_CLAIM_SIZE,
}

// For kind sets without a cap: far more than a claim can take. With the size of the claim as the cap, jobs
// that their queue may not run would be counted too, and slots would stay empty.
export const NO_CAP = 1_000_000

export const PRIORITIES: readonly number[] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]

export function kindSetsOf(
  kinds: Iterable<{ readonly name: string; readonly concurrency: number | null }>,
): readonly KindSet[] {
  const uncapped: string[] = []
  const kindSets: KindSet[] = []
  for (const kind of kinds) {
    if (kind.concurrency === null) uncapped.push(kind.name)
    else kindSets.push({ kinds: [kind.name], capped: true })
  }
  if (uncapped.length > 0) kindSets.unshift({ kinds: uncapped.toSorted(), capped: false })
  return kindSets
}

export function probeSpaceOf(
  { served, queueCaps }: WorkerSetup,
  kinds: readonly HandledKind[],
): ProbeSpace {
  const named = kinds.map(({ kind, concurrency }) => ({ name: kind.name, concurrency }))
  return { queues: served.names ?? [], queueCaps, kindSets: kindSetsOf(named) }
}

/**
 * Plans a claim of at most `limit` jobs: one probe for each priority of each queue and each kind set,
 * in the order of `queues`, without those that have no free slots. Computes only; nothing is sent.
 */
export function planClaim(
  space: ProbeSpace,
  state: {
    readonly slots: Room
    readonly positions: ScanPositions
    readonly limit: number
    /** At most this many jobs of one queue, so that jobs of other queues need not wait behind them. */
    readonly share?: number
    /** Which probes of a queue may find anything. Default: all may. */
    readonly mayHave?: ((queue: StoredQueue) => ProbeTest) | undefined
  },
  queues: readonly StoredQueue[] = space.queues,
): ClaimPlan {
  const { slots, limit, share = limit } = state
  const kindSets = space.kindSets.map((kindSet, index) => ({
    ...kindSet,
    index,
    limit: kindSet.capped ? Math.min(limit, slots.freeOfKind(kindSet.kinds[0] ?? '')) : limit,
  }))
  const open = kindSets.filter((kindSet) => kindSet.limit > 0)
  const { mayHave } = state
  const probes = PRIORITIES.flatMap((priority) => open.map((kindSet) => ({ priority, kindSet })))
  const rows: ProbeRow[] = []
  // Plain loops, because a claim may have hundreds of groups.
  for (const [turn, queue] of queues.entries()) {
    const queueLimit = Math.min(share, slots.freeOfQueue(queue))
    if (queueLimit === 0) continue
    const mayFind = mayHave?.(queue)
    for (const { priority, kindSet } of probes) {
      if (mayFind?.(priority, kindSet.index) === false) continue
      const position = state.positions.of({ queue, level: priority, kindSet: kindSet.index })
      rows.push({
        turn,
        queue,
        level: priority,
        kindSet: kindSet.index,
        kinds: kindSet.kinds,
        mark_due: positionText(position.due),
        mark_id: position.id,
        most: Math.min(kindSet.limit, queueLimit),
        kindSetMax: kindSet.capped ? kindSet.limit : NO_CAP,
        queue_most: queueLimit,
      })
    }
  }
  const mustCount = space.queueCaps.size > 0 || space.kindSets.some((kindSet) => kindSet.capped)
  return { rows, mustCount, rotated: null }
}

/**
 * How many jobs of a claim are certain not to wait for the cap of their kind or queue. `ofGroups`: the size of a claim
 * for the groups of one queue.
 */
export function idleUnderCaps({ rows }: ClaimPlan, caps: Caps, ofGroups?: number): number {
  let idle = Number.POSITIVE_INFINITY
  function applyCap(cap: Cap | undefined, claimed: number): void {
    if (cap !== undefined && cap.taken + claimed > cap.max)
      idle = Math.min(idle, Math.max(0, cap.max - cap.taken))
  }
  for (const row of caps.exist ? rows : []) {
    applyCap(caps.ofKind(row.kinds[0] ?? ''), row.kindSetMax)
    applyCap(caps.ofQueue(row.queue), ofGroups ?? row.queue_most)
  }
  return idle
}

/** Whether the plan probes more than one priority of any queue or group. */
export function hasSeveralPriorities({ rows }: ClaimPlan): boolean {
  return rows.some(
    ({ turn, level }, index) => turn === rows[index + 1]?.turn && level !== rows[index + 1]?.level,
  )
}
