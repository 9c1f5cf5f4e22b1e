import type { ChangeResponse } from '../../api-types/jobs.ts'

export interface BulkProgress {
  readonly repeated?: Names
  readonly afterFailure?: Names
  readonly blocked?: ChangeResponse['blocked']
  readonly matched: number
  readonly applied: number
  /** The cursor to continue from; null when finished. */
  readonly next: string | null
}

/**
 * Changes many jobs in batches, one request each. It can be stopped between batches: earlier changes
 * remain, and `next` is the cursor to continue from. Rejects if a batch fails; `onBatch` has then received
 * the progress up to the last successful one.
 */
export async function runBatches(
  runBatch: (cursor: string | null) => Promise<ChangeResponse>,
  from: BulkProgress,
  { onBatch, isStopped }: { onBatch: (progress: BulkProgress) => void; isStopped: () => boolean },
): Promise<BulkProgress> {
  let progress = from
  do {
    const { matched, applied, next, repeated, afterFailure, blocked } = await runBatch(
      progress.next,
    )
    progress = {
      matched: progress.matched + matched,
      applied: progress.applied + applied,
      next,
      repeated: union(progress.repeated, repeated),
      afterFailure: union(progress.afterFailure, afterFailure),
      blocked: blocked === undefined ? progress.blocked : [...(progress.blocked ?? []), ...blocked],
    }
    onBatch(progress)
  } while (progress.next !== null && !isStopped())
  return progress
}

type Names = readonly string[] | undefined

function union(known: Names, more: Names): Names {
  return more === undefined ? known : [...new Set([...(known ?? []), ...more])]
}
