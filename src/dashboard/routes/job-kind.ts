import { MAX_FAILURE_GROUPS } from '../../core/counts.ts'
import { sum } from '../../core/numbers.ts'
import { UnknownJobError } from '../../errors.ts'
import type { Mill, JobTexts } from '../../index.ts'
import type { EntryResponse, JobResponse, JobPageResponse } from '../api-types/jobs.ts'
import type { RouteContext } from '../route.ts'
import { errorIdOf } from './failures-routes.ts'

/** Throws `UnknownJobError`. */
export async function kindOf(mill: Mill, id: string): Promise<string> {
  return (await requireJob(mill, id)).kind
}

export async function requireJob(mill: Mill, id: string): Promise<JobTexts> {
  const job = await mill.jobs.get(id, { text: true })
  if (job === null) throw new UnknownJobError(id)
  return job
}

/** Statistics of the job's kind for the last hour; null if it did not run. */
export async function kindInLastHour(
  job: Pick<JobResponse, 'queue' | 'kind'>,
  history: readonly EntryResponse[],
  { statsCache, redaction, byCause }: RouteContext & { readonly byCause: boolean },
): Promise<JobPageResponse['kind']> {
  const { kinds } = await statsCache.rates.get()
  const rates = kinds.find(({ queue, kind }) => queue === job.queue && kind === job.kind)
  if (rates === undefined) return null
  const { completed, failed, runMs, waitMs } = rates
  const hour = { completed: sum(completed), failed: sum(failed), runMs, waitMs }
  const last = history.find(({ error }) => error !== null)?.error
  if (last === undefined || last === null) return { ...hour, sameError: 0 }
  const { groups, isComplete } = await (
    byCause ? statsCache.failuresByCause : statsCache.failures
  ).get()
  // Both are redacted, as the viewer sees them.
  const isWrapper = last.name === 'StepFailedError' || last.name === 'CallFailedError'
  const id = errorIdOf(job.kind, byCause && isWrapper ? (last.causes?.[0] ?? last) : last)
  const same = groups.filter(
    ({ kind, error }) => errorIdOf(kind, redaction.error(error, kind)) === id,
  )
  const exact = isComplete && (same.length > 0 || groups.length < MAX_FAILURE_GROUPS)
  return { ...hour, sameError: sum(same.map(({ runs }) => runs)), error: { id, exact } }
}
