import { toArrayLiteral } from '../../core/array-literal.ts'
import { runDetached } from '../../core/async/run-detached.ts'
import { overlappingJobs } from '../../jobs/dedup/admission-statements.ts'
import { warnOfDuplicateWorkflow } from '../../jobs/dedup/dedup-warnings.ts'
import { hasLiveKey } from '../../jobs/dedup/key-rules.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import type { WorkerEnv } from '../part.ts'

/** Reports a workflow that starts beside a running job of its key. An enqueue reads only pending jobs, so it cannot. */
export function createDuplicateCheck(env: WorkerEnv): (row: ClaimedRow, kind: JobKind) => void {
  const unchecked: string[] = []
  let lastCheck = Promise.resolve()

  async function check(): Promise<void> {
    const ids = toArrayLiteral(unchecked.splice(0))
    const rows = await env.executor.lane('maintenance').run(overlappingJobs, { ids })
    for (const { kind, id } of rows) warnOfDuplicateWorkflow(kind, id, env.warnOnce)
  }

  return (row, kind) => {
    if (row.run > 1 || row.dedup_key === null || hasLiveKey(row)) return
    const { dedup, merge } = definitionOf(kind)
    if (merge === 'independent' || (dedup && (dedup.hasScope || dedup.mode.type !== 'pending')))
      return
    // No run waits for the check, and a failure only loses a warning.
    if (unchecked.push(row.job_id) === 1)
      lastCheck = lastCheck.then(() => runDetached(check)).catch(() => undefined)
  }
}
