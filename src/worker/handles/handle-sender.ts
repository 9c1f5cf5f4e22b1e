import { instantText } from '../../core/time/instant-text.ts'
import { DatabaseError } from '../../errors.ts'
import { createClaimSender } from '../claim/send/claim-sender.ts'
import type { ClaimSender, ClaimSenderOptions } from '../claim/send/claim-sender.ts'
import { claimHandles } from '../claim/send/claim-statements.ts'
import { probeParams } from '../claim/send/probe-params.ts'
import { inOrder } from '../claim/plan/queue-turns.ts'

export interface HandleSenderOptions extends ClaimSenderOptions {
  /** Null: the lease of each job. */
  readonly leaseMs: number | null
  /** A probed queue has groups. */
  readonly onGroups: () => void
}

/** Sends the claims of `mill.claim`, whose caller may choose the lease. */
export function createHandleSender(options: HandleSenderOptions): ClaimSender {
  const { worker, lostClaims, claimLane, leaseMs } = options
  return {
    sendLimited: createClaimSender(options).sendLimited,
    async send(plan, { max, now, dueBefore }) {
      const claim = lostClaims.markSent(now)
      let isCommitted = false
      try {
        const rows = await claimLane.run(claimHandles, {
          ...probeParams(plan.rows),
          most: max,
          worker,
          claim,
          lease_ms: leaseMs,
          due_before: instantText(dueBefore),
          now: instantText(now),
        })
        isCommitted = true
        const jobs = rows.filter((row) => row.job_id !== null)
        await options.admit(jobs)
        lostClaims.markResolved(now)
        if (rows[0]?.has_groups === true) options.onGroups()
        return { jobs: inOrder(jobs, plan), isTruncated: false }
      } catch (error) {
        const isUncertain = error instanceof DatabaseError && error.outcomeUnknown
        if (isCommitted || isUncertain) lostClaims.markLost(now, claim)
        else lostClaims.markResolved(now)
        throw error
      }
    },
  }
}
