import { queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import type { Caps } from '../claim/capacity/caps.ts'
import type { LimitReport } from '../claim/limits/limit-waits.ts'

/**
 * Counts the jobs of forming batches by queue and by group. If they alone fill a concurrency limit or a cap, no job of
 * that queue or group can join them. Running jobs are not counted, because their ends make room.
 */
export interface FormingJobs {
  count(queue: StoredQueue, by: number): void
  /** To be called for each claim, before its jobs are counted. */
  noteLimits(reports: readonly LimitReport[]): void
  fillsLimit(name: StoredQueue): boolean
}

export function createFormingJobs(caps: Pick<Caps, 'ofQueue'>): FormingJobs {
  const byName = new Map<StoredQueue, { jobs: number; limit: number | null }>()
  let reported = new Map<StoredQueue, number | null>()

  function count(name: StoredQueue, by: number): void {
    const entry = byName.get(name) ?? { jobs: 0, limit: reported.get(name) ?? null }
    entry.jobs += by
    if (entry.jobs === 0) byName.delete(name)
    else byName.set(name, entry)
  }

  return {
    count(stored, by) {
      count(stored, by)
      const queue = queueOf(stored)
      if (queue !== stored) count(queue, by)
    },
    noteLimits(reports) {
      reported = new Map(reports.map(({ queue, concurrency }) => [queue, concurrency]))
      for (const [name, limit] of reported) {
        const entry = byName.get(name)
        if (entry !== undefined) entry.limit = limit
      }
    },
    fillsLimit(name) {
      const entry = byName.get(name)
      if (entry === undefined) return false
      const limits = [entry.limit, caps.ofQueue(name)?.max ?? null]
      return limits.some((limit) => limit !== null && entry.jobs >= limit)
    },
  }
}
