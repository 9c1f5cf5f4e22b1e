import { queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { ClaimPlan } from '../plan/probes.ts'
import type { ProbeRow } from '../send/due-rows.ts'

/**
 * The queues and groups for which one claimer wants a share of the slots.
 *
 * Most that are announced have a single job. If each new one counted, a steady stream of them would keep slots idle. So
 * a round lasts until the slots are full, and a queue that is announced meanwhile counts only once it has shown a backlog.
 */
export interface Contenders {
  /** Up to `max` groups of the queue. For null, the queues. */
  in(queue: string | null, max: number): readonly StoredQueue[]
  /** Whether the queue is one, as of the last call of `in`. */
  has(queue: string): boolean
  /** A claim has returned; `left` are the probes that may have more due jobs. */
  record(plan: ClaimPlan, claimed: readonly ClaimedRow[], left: readonly ProbeRow[]): void
  endRound(): void
}

/** `findDue` returns those that may have due jobs, unless a pause, a cap or a limit stops them. */
export function createContenders(findDue: Contenders['in']): Contenders {
  const rounds = new Map<string | null, Set<StoredQueue>>()

  return {
    in(queue, max) {
      const due = findDue(queue, max)
      const round = rounds.get(queue)
      const known = round === undefined ? [] : due.filter((name) => round.has(name))
      if (known.length > 0) return known
      if (due.length > 0) rounds.set(queue, new Set(due))
      else rounds.delete(queue)
      return due
    },
    has: (queue) => rounds.get(null)?.has(queue) === true,
    record({ rows, rotated }, claimed, left) {
      if (rounds.size === 0) return
      const unfinished = new Set(left.map(({ queue }) => queue))
      // A queue that rotates was not probed for all its priorities.
      if (rotated !== null) unfinished.add(rotated.queue)
      const unfinishedQueues = new Set(unfinished.values().map(queueOf))
      for (const name of new Set(rows.map(({ queue }) => queue))) {
        if (!unfinished.has(name)) rounds.get(queueOf(name))?.delete(name)
        if (!unfinishedQueues.has(queueOf(name))) rounds.get(null)?.delete(queueOf(name))
      }
      for (const name of new Set(claimed.map(({ queue }) => queue))) {
        if (unfinished.has(name)) rounds.get(queueOf(name))?.add(name)
        if (unfinishedQueues.has(queueOf(name))) rounds.get(null)?.add(queueOf(name))
      }
    },
    endRound: () => rounds.clear(),
  }
}
