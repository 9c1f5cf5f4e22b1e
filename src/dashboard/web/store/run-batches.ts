import type { RetryResponse } from '../../api-types/actions.ts'
import type { ChangeResponse } from '../../api-types/jobs.ts'

/** The responses of all batches so far, combined. `next` is the cursor to continue from; null when finished. */
export type BulkProgress = Omit<
  RetryResponse,
  'repeated' | 'afterFailure' | 'blocked' | 'signals'
> & {
  readonly signals?: Names
  readonly repeated?: Names
  readonly afterFailure?: Names
  readonly blocked?: ChangeResponse['blocked']
}

export const NO_PROGRESS: BulkProgress = { matched: 0, applied: 0, next: null }

/**
 * Changes many jobs in batches, one request each. It can be stopped between batches: earlier changes
 * remain, and `next` is the cursor to continue from. Rejects if a batch fails; `onBatch` has then received
 * the progress up to the last successful one.
 */
export async function runBatches(
  runBatch: (cursor: string | null, progress: BulkProgress) => Promise<ChangeResponse>,
  from: BulkProgress,
  { onBatch, isStopped }: { onBatch: (progress: BulkProgress) => void; isStopped: () => boolean },
): Promise<BulkProgress> {
  let progress = from
  do {
    progress = addBatch(progress, await runBatch(progress.next, progress))
    onBatch(progress)
  } while (progress.next !== null && !isStopped())
  return progress
}

function addBatch(progress: BulkProgress, batch: RetryResponse): BulkProgress {
  const { matched, applied, next, repeated, afterFailure, blocked, changedBefore } = batch
  return {
    // The other fields keep the value of the first batch.
    ...batch,
    ...progress,
    ...(changedBefore !== undefined && { changedBefore }),
    ...(batch.descendants !== undefined && {
      descendants: (progress.descendants ?? 0) + batch.descendants,
    }),
    ...(batch.left !== undefined && { left: (progress.left ?? 0) + batch.left }),
    ...(batch.superseded !== undefined && {
      superseded: (progress.superseded ?? 0) + batch.superseded,
    }),
    matched: progress.matched + matched,
    applied: progress.applied + applied,
    next,
    repeated: union(progress.repeated, repeated),
    afterFailure: union(progress.afterFailure, afterFailure),
    signals: union(progress.signals, batch.signals),
    blocked: blocked === undefined ? progress.blocked : [...(progress.blocked ?? []), ...blocked],
  }
}

type Names = readonly string[] | undefined

function union(known: Names, more: Names): Names {
  return more === undefined ? known : [...new Set([...(known ?? []), ...more])]
}
