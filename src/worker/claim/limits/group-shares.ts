import { hasGroup } from '../../../core/stored-queue.ts'
import type { ClaimedRow } from '../send/claim-statements.ts'
import type { LimitReport } from './limit-waits.ts'

/**
 * How many groups the claim of a limited queue probes. Normally it is one for each job, which is the fairest. But a group
 * costs the server several times as much as a job. So while runs are short, a claim takes several jobs from fewer groups.
 */
export interface GroupShares {
  groupsFor(queue: string, claim: { readonly size: number; readonly areRunsShort: boolean }): number
  record(
    queue: string,
    claim: { readonly jobs: readonly ClaimedRow[]; readonly reports: readonly LimitReport[] },
  ): void
}

// Other workers wait for the lock of the queue meanwhile.
export const MAX_LIMITED_CLAIM_SIZE = 200
const MAX_SHARE = 10
// Some of them may have no jobs after all.
const MIN_GROUPS = 4

export function createGroupShares(): GroupShares {
  /** How many jobs a group of the queue is expected to return, if more than one. */
  const shares = new Map<string, number>()
  return {
    groupsFor: (queue, { size, areRunsShort }) =>
      Math.max(MIN_GROUPS, Math.ceil(size / (areRunsShort ? (shares.get(queue) ?? 1) : 1))),
    record(queue, { jobs, reports }) {
      if (jobs.length === 0) return
      const served = new Set(jobs.map((job) => job.queue))
      const couldGiveMore = reports.every(
        (each) =>
          !hasGroup(each.queue) ||
          !served.has(each.queue) ||
          (each.left !== 'none' && !each.isFull && each.waitMs === 0),
      )
      const share = Math.min(
        MAX_SHARE,
        (couldGiveMore ? 2 : 1) * Math.round(jobs.length / served.size),
      )
      if (share > 1) shares.set(queue, share)
      else shares.delete(queue)
    },
  }
}
