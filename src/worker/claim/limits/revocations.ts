import { queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { LimitedResult } from '../send/claim-sender.ts'

/**
 * A claim checks limits and holds, but a prefetched job starts later. If they change in between, the job goes back to
 * its queue, and another claim checks it again (ADR 50).
 */
export interface Revocations {
  /** Marks the jobs of a claim that prefetches. A change may be announced before its response arrives. */
  track(claim: Promise<LimitedResult>): Promise<LimitedResult>
  /** Returns the prefetched jobs of a group, or of a queue and all its groups. */
  revoke(name: StoredQueue): void
}

export type PutBack = (matches: (row: ClaimedRow) => boolean) => void

export function createRevocations(putBack: PutBack): Revocations {
  // A worker sends one claim at a time.
  let duringClaim: Set<StoredQueue> | undefined
  return {
    async track(claim) {
      const revoked = new Set<StoredQueue>()
      duringClaim = revoked
      const result = await claim.finally(() => (duringClaim = undefined))
      for (const job of result.jobs) {
        const isRevoked = revoked.has(job.queue) || revoked.has(queueOf(job.queue))
        job.limitCheck = isRevoked ? 'revoked' : 'revocable'
      }
      return result
    },
    revoke(name) {
      duringClaim?.add(name)
      putBack(
        ({ queue, limitCheck }) =>
          limitCheck === 'revocable' && (queue === name || queueOf(queue) === name),
      )
    },
  }
}
