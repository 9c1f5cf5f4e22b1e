import type { ClaimedRow } from '../../claimed-row.ts'
import type { ProbeRow } from '../send/due-rows.ts'
import type { Probe } from './scan-positions.ts'
import type { ClaimPlan, RotatedQueue } from './probes.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'

/**
 * Keeps less urgent jobs from starving (`fairness: 'rotate'`). Urgent jobs come first. But of the
 * slots that a queue fills, every fourth is reserved for the second most urgent priority that has
 * jobs, every sixteenth for the third, and so on.
 *
 * A claim probes each priority for its reserved slots only, so that few rows are locked for
 * nothing. If a priority has fewer jobs, the next claim follows at once and leaves it out. A
 * priority more urgent than all that were known to have jobs is probed without a limit, and comes
 * first.
 *
 * Only one queue rotates in a claim: the first one that has to. The queues before it are claimed as usual,
 * and those after it wait for the next claim.
 */
export function withRotation(
  plan: ClaimPlan,
  state: { readonly priorities: Priorities; readonly ratio: number },
): ClaimPlan {
  for (const [index, first] of plan.rows.entries()) {
    const { queue } = first
    if (plan.rows[index - 1]?.queue === queue) continue
    if (state.priorities.waitingIn(queue).length < 2) continue
    const own = plan.rows.filter((row) => row.queue === queue)
    const reservedSlots = reservedSlotsIn(first, own, state)
    if (reservedSlots === null) continue
    const reserving = own.flatMap((row) => withReservedSlots(row, reservedSlots))
    const rows = [...plan.rows.slice(0, index), ...reserving]
    return { rows, mustCount: true, rotated: { queue, reservedSlots } }
  }
  return plan
}

/** The slots that are reserved for each priority with jobs; null if all are for the most urgent one. */
function reservedSlotsIn(
  { queue, queue_most: free }: ProbeRow,
  probes: readonly ProbeRow[],
  { priorities, ratio }: { readonly priorities: Priorities; readonly ratio: number },
): RotatedQueue['reservedSlots'] | null {
  // A claim or a search may have found a priority empty since. Its slot would never be filled.
  const waiting = priorities
    .waitingIn(queue)
    .filter((priority) => probes.some(({ level }) => level === priority))
  if (waiting.length < 2) return null
  const ranks = reserveSlots({
    filled: priorities.filledBy(queue),
    free,
    ratio,
    ranks: waiting.length,
  })
  if (ranks.slice(1).every((reserved) => reserved.length === 0)) return null
  return new Map(waiting.map((priority, rank) => [priority, ranks[rank] ?? []]))
}

function withReservedSlots(
  row: ProbeRow,
  slotsByPriority: RotatedQueue['reservedSlots'],
): readonly ProbeRow[] {
  const reserved = slotsByPriority.get(row.level)
  if (reserved === undefined) return row.level < Math.min(...slotsByPriority.keys()) ? [row] : []
  if (reserved.length === 0) return []
  return [{ ...row, most: Math.min(row.most, reserved.length), places: reserved }]
}

export interface SlotsToFill {
  /** How many slots the queue has filled before. */
  readonly filled: number
  /** How many it can fill now. */
  readonly free: number
  /** How many slots a priority gets for each slot of the next less urgent one. */
  readonly ratio: number
  /** How many priorities have jobs. */
  readonly ranks: number
}

/**
 * Which of the free slots, counted from 1, are reserved for each priority; the most urgent comes first. With
 * ratio 4 three priorities get 12, 3 and 1 of sixteen slots.
 */
export function reserveSlots(slots: SlotsToFill): readonly (readonly number[])[] {
  const reserved = Array.from({ length: slots.ranks }, (): number[] => [])
  for (let slot = 1; slot <= slots.free; slot += 1) {
    reserved[rankOf(slots.filled + slot, slots)]?.push(slot)
  }
  return reserved
}

/** Divides the slot again and again, because a large ratio to the power of ten is too large for a number. */
function rankOf(slot: number, { ratio, ranks }: SlotsToFill): number {
  let rank = 0
  for (let rest = slot; rank < ranks - 1 && rest % ratio === 0; rest /= ratio) rank += 1
  return rank
}

/**
 * Puts each job of the rotated queue at a slot that is reserved for its priority. Jobs of other queues, and
 * those more urgent than all that were known to wait, stay in front.
 */
export function orderByReservedSlots(
  rows: readonly ClaimedRow[],
  { queue, reservedSlots: slotsByPriority }: RotatedQueue,
): readonly ClaimedRow[] {
  const countByPriority = new Map<number, number>()
  const ranked = rows.map((row) => {
    const reserved = row.queue === queue ? slotsByPriority.get(row.priority) : undefined
    if (reserved === undefined) return { row, slot: 0 }
    const index = countByPriority.get(row.priority) ?? 0
    countByPriority.set(row.priority, index + 1)
    return { row, slot: reserved[index] ?? Number.MAX_SAFE_INTEGER }
  })
  return ranked.toSorted((a, b) => a.slot - b.slot).map(({ row }) => row)
}

/**
 * Call it after a claim that was not filled. A priority that had fewer jobs than its reserved slots
 * is empty, and gets no slots until the worker checks again. Returns whether there was one.
 */
export function forgetEmpty(
  plan: ClaimPlan,
  claimed: readonly ClaimedRow[],
  priorities: Priorities,
): boolean {
  if (plan.rotated === null) return false
  const { queue, reservedSlots: slotsByPriority } = plan.rotated
  let hasEmpty = false
  for (const [priority, reserved] of slotsByPriority) {
    const returned = claimed.filter((row) => row.queue === queue && row.priority === priority)
    if (returned.length >= reserved.length) continue
    priorities.forget(queue, priority)
    hasEmpty = true
  }
  return hasEmpty
}

/**
 * Which priorities of a queue have due jobs, and how many slots the queue has filled. A claim that
 * was filled by one priority does not tell whether the others have jobs. So while there are more
 * jobs than slots, the worker checks once a second.
 */
export interface Priorities {
  /** Priorities of the queue that have due jobs, the most urgent first. */
  waitingIn(queue: StoredQueue): readonly number[]
  /** How many slots the queue has filled. */
  filledBy(queue: StoredQueue): number
  /** Replaces what was known by what the worker has found. */
  learn(rows: readonly Probe[]): void
  /** The priority has no more jobs. */
  forget(queue: StoredQueue, priority: number): void
  /** Counts the slots that a claim has filled. */
  count(claimed: readonly ClaimedRow[]): void
}

// An application may use an unbounded number of queues. A queue whose count is forgotten starts
// again with its first slot.
const MAX_QUEUES = 1_000

export function createPriorities(): Priorities {
  const filled = new Map<StoredQueue, number>()
  const waiting = new Map<StoredQueue, Set<number>>()

  return {
    waitingIn: (queue) => [...(waiting.get(queue) ?? [])],
    filledBy: (queue) => filled.get(queue) ?? 0,
    learn(rows) {
      waiting.clear()
      for (const { queue, level } of rows.toSorted((a, b) => a.level - b.level))
        waiting.set(queue, (waiting.get(queue) ?? new Set<number>()).add(level))
    },
    forget: (queue, priority) => void waiting.get(queue)?.delete(priority),
    count(claimed) {
      if (filled.size > MAX_QUEUES)
        for (const queue of filled.keys()) if (!waiting.has(queue)) filled.delete(queue)
      for (const { queue } of claimed) filled.set(queue, (filled.get(queue) ?? 0) + 1)
    },
  }
}
