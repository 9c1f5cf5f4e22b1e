import type { ChangedAnswer } from '../../api-types/jobs.ts'

export interface Steps {
  readonly repeated?: Names
  readonly afterFailure?: Names
  readonly blocked?: ChangedAnswer['blocked']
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
export async function runSteps(
  step: (cursor: string | null) => Promise<ChangedAnswer>,
  from: Steps,
  { onStep, isStopped }: { onStep: (sum: Steps) => void; isStopped: () => boolean },
): Promise<Steps> {
  let sum = from
  do {
    const { matched, applied, next, repeated, afterFailure, blocked } = await step(sum.next)
    sum = {
      matched: sum.matched + matched,
      applied: sum.applied + applied,
      next,
      repeated: union(sum.repeated, repeated),
      afterFailure: union(sum.afterFailure, afterFailure),
      blocked: blocked === undefined ? sum.blocked : [...(sum.blocked ?? []), ...blocked],
    }
    onStep(sum)
  } while (sum.next !== null && !isStopped())
  return sum
}

type Names = readonly string[] | undefined

function union(known: Names, more: Names): Names {
  return more === undefined ? known : [...new Set([...(known ?? []), ...more])]
}
