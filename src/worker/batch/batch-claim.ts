import { toArrayLiteral } from '../../core/array-literal.ts'
import { hasGroup } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { decodePolicy } from '../../jobs/define/policy.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import type { Claim, Claimer, ProbingClaimer } from '../claim/claimer-types.ts'
import { countCrashes } from '../lease/lease-statements.ts'
import type { Batches } from './batches.ts'

export interface BatchClaimOptions {
  readonly claimer: Pick<ProbingClaimer, 'claim' | 'hasDueJobs'>
  readonly batches: Pick<Batches, 'waitsForGroups' | 'noteLimits' | 'fillsLimit' | 'startForming'>
  readonly lane: Runner
  readonly onFailure: (error: unknown) => void
}

/**
 * The claim of a kind with a batch handler. It also reads what decides the size and the start of a batch.
 *
 * A batch that mixes groups can still grow when it fills the limit of one of them. It starts early only if that keeps a
 * due job of the group waiting, and only after it has taken the due jobs of the other groups.
 */
export function createBatchClaim(options: BatchClaimOptions): Claimer['claim'] {
  const { claimer, batches, lane } = options
  const fullGroups = new Set<StoredQueue>()

  return async (only): Promise<Claim> => {
    for (const group of fullGroups) if (!batches.fillsLimit(group)) fullGroups.delete(group)
    const claim = await claimer.claim(only)
    const { jobs, reports = [] } = claim
    await readCrashes(lane, jobs).catch(options.onFailure)
    batches.noteLimits(reports)
    if (!batches.waitsForGroups) return claim
    for (const { queue, isFull } of reports) if (isFull && hasGroup(queue)) fullGroups.add(queue)
    if (fullGroups.size === 0 || claim.hasMore) return claim
    // These jobs are in their batch by the next call.
    if (jobs.length > 0) return { ...claim, hasMore: true }
    const filled = [...fullGroups].filter(batches.fillsLimit)
    fullGroups.clear()
    if (filled.length > 0 && (await claimer.hasDueJobs(filled))) batches.startForming()
    return claim
  }
}

/**
 * Sets `crashes` of the jobs that have a limit for them and have run before. The run number alone would also count
 * pauses and releases, so it is used only if the statement fails.
 */
export async function readCrashes(runner: Runner, jobs: readonly ClaimedRow[]): Promise<void> {
  const repeated = jobs.filter(
    ({ run, options }) => run > 1 && (decodePolicy(options).crashes ?? 0) > 1,
  )
  if (repeated.length === 0) return
  for (const job of repeated) job.crashes = job.run - 1
  const ids = toArrayLiteral(repeated.map((job) => job.job_id))
  const rows = await runner.run(countCrashes, { ids })
  const counts = new Map(rows.map((row) => [row.job_id, row.crashes]))
  for (const job of repeated) job.crashes = counts.get(job.job_id) ?? 0
}
