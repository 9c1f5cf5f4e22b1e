import { instantText } from '../../core/time/instant-text.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { DatabaseError } from '../../errors.ts'
import type { LostClaims } from '../maintenance/lost-claims.ts'
import { claimedRows, defaultParams, defaultsFrom, initialDefaults } from './claim-response.ts'
import { claimJobs, claimJobsWithinCaps } from './claim-statements.ts'
import type { ClaimedRow } from './claim-statements.ts'
import { probeParams } from './probe-params.ts'
import type { ClaimPlan, ProbeSpace } from './probes.ts'
import { inOrder } from './queue-turns.ts'

/**
 * Sends the statement of a planned claim. If the response is lost, `LostClaims` searches for the
 * leases.
 */
export type ClaimSender = (plan: ClaimPlan, limits: ClaimLimits) => Promise<ClaimResult>

interface ClaimLimits {
  readonly max: number
  /** How many jobs can start at once. */
  readonly idle: number
  readonly now: number
  /** Jobs that are due by this time are claimed. */
  readonly dueBefore: number
}

interface ClaimResult {
  /** In the order in which they were chosen. */
  readonly jobs: readonly ClaimedRow[]
  /** The claim ended before a job that must not be prefetched. */
  readonly isTruncated: boolean
}

interface ClaimSenderOptions {
  readonly worker: string
  readonly space: ProbeSpace
  readonly lostClaims: LostClaims
  readonly claimLane: Lane
}

export function createClaimSender(options: ClaimSenderOptions): ClaimSender {
  const { worker, lostClaims } = options
  let defaults = initialDefaults(options.space)
  return async (plan, { max, idle, now, dueBefore }) => {
    const statement = plan.mustCount ? claimJobsWithinCaps : claimJobs
    const sent = defaults
    const claim = lostClaims.markSent(now)
    let isCommitted = false
    try {
      const [response] = await options.claimLane.run(statement, {
        ...probeParams(plan.rows),
        most: max,
        idle,
        worker,
        claim,
        due_before: instantText(dueBefore),
        now: instantText(now),
        ...defaultParams(sent),
      })
      isCommitted = true
      const jobs = claimedRows(response, { defaults: sent, now, claim })
      lostClaims.markResolved(now)
      defaults = defaultsFrom(jobs, sent)
      return { jobs: inOrder(jobs, plan), isTruncated: response?.is_truncated === true }
    } catch (error) {
      const isUncertain = error instanceof DatabaseError && error.outcomeUnknown
      if (isCommitted || isUncertain) lostClaims.markLost(now, claim)
      else lostClaims.markResolved(now)
      throw error
    }
  }
}
