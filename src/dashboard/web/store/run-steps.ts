import type { ChangedAnswer } from '../../api-types/jobs.ts'

export interface Steps {
  readonly repeated?: Names
  readonly afterFailure?: Names
  readonly blocked?: ChangedAnswer['blocked']
  readonly matched: number
  readonly applied: number
  /** Where to go on; null: all is done. */
  readonly next: string | null
}

/**
 * Changes many jobs in steps, each a request of its own. It can be stopped between two steps: what was
 * changed stays changed, and `next` says where to go on. A step that fails rejects; `onStep` had the
 * last good one.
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
