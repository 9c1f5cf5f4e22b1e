import { createClaimSender, sendClaim } from '../claim/send/claim-sender.ts'
import type { ClaimSender, ClaimSenderOptions } from '../claim/send/claim-sender.ts'
import { claimHandles } from '../claim/send/claim-statements.ts'

export interface HandleSenderOptions extends ClaimSenderOptions {
  /** Null: the lease of each job. */
  readonly leaseMs: number | null
  /** A probed queue has groups. */
  readonly onGroups: () => void
}

/** Sends the claims of `mill.claim`, whose caller may choose the lease. */
export function createHandleSender(options: HandleSenderOptions): ClaimSender {
  const { claimLane, leaseMs } = options
  return {
    sendLimited: createClaimSender(options).sendLimited,
    async send(plan, bounds) {
      const { jobs, response } = await sendClaim(options, {
        plan,
        bounds,
        request: (params) => claimLane.run(claimHandles, { ...params, lease_ms: leaseMs }),
        decode: (rows) => rows.filter((row) => row.job_id !== null),
      })
      if (response[0]?.has_groups === true) options.onGroups()
      return { jobs, isTruncated: false }
    },
  }
}
