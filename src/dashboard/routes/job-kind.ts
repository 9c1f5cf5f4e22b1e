import { sum } from '../../core/numbers.ts'
import { errorKey } from '../../index.ts'
import type { EntryResponse, JobResponse, JobPageResponse } from '../api-types/jobs.ts'
import type { RouteContext } from '../route.ts'

/** Statistics of the job's kind for the last hour; null if it did not run. */
export async function kindInLastHour(
  job: Pick<JobResponse, 'queue' | 'kind'>,
  history: readonly EntryResponse[],
  { statsCache, redaction }: RouteContext,
): Promise<JobPageResponse['kind']> {
  const { kinds } = await statsCache.rates.get()
  const rates = kinds.find(({ queue, kind }) => queue === job.queue && kind === job.kind)
  if (rates === undefined) return null
  const last = history.find(({ error }) => error !== null)?.error
  let sameError = 0
  if (last !== undefined && last !== null) {
    const { groups } = await statsCache.failures.get()
    // Both are redacted, as the viewer sees them.
    const lastKey = errorKey(last)
    const same = groups.filter(({ kind, error }) => {
      const redactedKey = errorKey(redaction.error(error, kind))
      return (
        kind === job.kind &&
        redactedKey.name === lastKey.name &&
        redactedKey.message === lastKey.message
      )
    })
    sameError = sum(same.map(({ runs }) => runs))
  }
  const { completed, failed, runMs, waitMs } = rates
  return { completed: sum(completed), failed: sum(failed), runMs, waitMs, sameError }
}
