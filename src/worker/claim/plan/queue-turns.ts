import type { ClaimedRow } from '../../claimed-row.ts'
import { orderByReservedSlots } from './fairness.ts'
import type { ClaimPlan } from './probes.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { storedText } from '../../../core/stored-queue.ts'

/**
 * The queues of a worker take turns, so that a queue with many jobs does not keep the others
 * waiting. Each claim starts with another queue. A claim that brings more jobs than there are free
 * slots takes about the same number from each queue, and interleaves them.
 */
export function shareOfQueue(
  limit: number,
  { idle, queues }: { readonly idle: number; readonly queues: number },
): number {
  return limit > idle && queues > 1 ? Math.max(idle, Math.ceil(limit / queues)) : limit
}

/**
 * The same for queues that were found to have due jobs. It allows one job more, because a queue that returns
 * fewer jobs than that is known to be empty.
 */
export function shareOfFound(limit: number, queues: number): number {
  return Math.min(limit, Math.ceil(limit / queues) + 1)
}

/**
 * Sorts claimed jobs in the order in which they were chosen: by queue, priority and due time, and
 * for a rotated queue by the slots of each priority. The claim returns them in their physical order
 * in the table.
 */
export function inOrder(claimed: readonly ClaimedRow[], plan: ClaimPlan): readonly ClaimedRow[] {
  const turns = new Map(plan.rows.map((row) => [row.queue, row.turn]))
  const turnOf = (row: ClaimedRow): number => turns.get(row.queue) ?? 0
  const sorted = claimed.toSorted((a, b) => {
    if (a.queue !== b.queue) return turnOf(a) - turnOf(b)
    if (a.priority !== b.priority) return a.priority - b.priority
    if (a.due_at !== b.due_at) return a.due_at < b.due_at ? -1 : 1
    return a.job_id < b.job_id ? -1 : 1
  })
  return plan.rotated === null ? sorted : orderByReservedSlots(sorted, plan.rotated)
}

/** Takes one job from each queue in turn. The jobs of a queue keep their order. */
export function interleave(jobs: readonly ClaimedRow[]): readonly ClaimedRow[] {
  const countByQueue = new Map<StoredQueue, number>()
  const ranked = jobs.map((job) => {
    const rank = countByQueue.get(job.queue) ?? 0
    countByQueue.set(job.queue, rank + 1)
    return { job, rank }
  })
  if (countByQueue.size < 2) return jobs
  return ranked.toSorted((a, b) => a.rank - b.rank).map(({ job }) => job)
}

/**
 * Whether a probe returned as many jobs as it was allowed, so that there may be more behind them. If the
 * claim counts jobs by queue, whether a queue did.
 */
export function hasUsedShare(
  { rows, mustCount }: ClaimPlan,
  claimed: readonly ClaimedRow[],
): boolean {
  const ofQueue = countBy(claimed, ({ queue }) => queue)
  const ofPriority = countBy(claimed, ({ queue, priority }) => `${priority} ${storedText(queue)}`)
  return rows.some(
    ({ queue, level, most: limit, queue_most }) =>
      ofPriority(`${level} ${storedText(queue)}`) >= limit ||
      (mustCount && ofQueue(queue) >= queue_most),
  )
}

/** Returns a function that tells how many of the items have a key. */
export function countBy<T, K>(items: readonly T[], keyOf: (item: T) => K): (key: K) => number {
  const counts = new Map<K, number>()
  for (const key of items.map(keyOf)) counts.set(key, (counts.get(key) ?? 0) + 1)
  return (key) => counts.get(key) ?? 0
}

/** How many queues a claim has passed, up to that of its last job. `claimed` must be in order. */
export function queuesServed({ rows }: ClaimPlan, claimed: readonly ClaimedRow[]): number {
  const last = claimed.at(-1)
  return (rows.find(({ queue }) => queue === last?.queue)?.turn ?? -1) + 1
}
