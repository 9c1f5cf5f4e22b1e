import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import { hashesOf, identityOf } from './call-identity.ts'
import type { CallIdentity, CallTime } from './call-identity.ts'
import type { Chunk } from './saved-calls.ts'

// One cure for a follow-up before a wait is to move it into a transaction. If an earlier run has saved the call with
// its carry, the job would be written twice: by the transaction, and when the workflow ends (ADR 43).

/** A call of `tx.enqueue` in the transaction of a step. */
export interface MovedCall extends CallTime {
  readonly step: string
  readonly job: NewJob
}

/** The saved calls that `moved` takes over. `chunks` are oldest first. */
export function findMovedCalls(
  chunks: readonly Chunk<unknown>[],
  moved: MovedCall,
): readonly CallIdentity[] {
  const hashes = hashesOf(moved.job, moved)
  const matches = chunks.flatMap(({ calls, wait }) =>
    calls.filter((call) => {
      const isEqual = [hashes, hashes.ungrouped].some(
        (each) => call.exact === each?.exact || call.timeless === each?.timeless,
      )
      const isBeforeWait = wait !== undefined
      if (call.name === undefined) return isEqual && isBeforeWait
      return call.name === moved.step && call.kind === moved.job.kind && (isEqual || isBeforeWait)
    }),
  )
  return matches.slice(-1).map(identityOf)
}
