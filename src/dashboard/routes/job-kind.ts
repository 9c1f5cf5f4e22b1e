import { MAX_FAILURE_GROUPS } from '../../core/counts.ts'
import { sum } from '../../core/numbers.ts'
import { UnknownJobError } from '../../errors.ts'
import { errorKey } from '../../index.ts'
import type { Mill, JobTexts, JournalEntry } from '../../index.ts'
import type { JobResponse, JobPageResponse } from '../api-types/jobs.ts'
import type { RouteContext } from '../route.ts'
import { errorOfEntry } from './entry-response.ts'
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
  history: readonly JournalEntry[],
  { statsCache, redaction, byCause }: RouteContext & { readonly byCause: boolean },
): Promise<JobPageResponse['kind']> {
  const { kinds } = await statsCache.rates.get()
  const rates = kinds.find(({ queue, kind }) => queue === job.queue && kind === job.kind)
  if (rates === undefined) return null
  const { completed, failed, runMs, waitMs } = rates
  const hour = { completed: sum(completed), failed: sum(failed), runMs, waitMs }
  const last = history.map(errorOfEntry).find((error) => error !== null)
  if (last === undefined) return { ...hour, sameError: 0 }
  const { groups, isComplete } = await (
    byCause ? statsCache.failuresByCause : statsCache.failures
  ).get()
  const isWrapper = last.name === 'StepFailedError' || last.name === 'CallFailedError'
  const [cause, ...causes] =
    byCause && redaction.followsCauses && isWrapper ? (last.causes ?? []) : []
  const stored = cause === undefined ? last : { ...cause, causes }
  // Like the error of a group, it is reduced to its key first and redacted second. The order changes the text.
  const id = errorIdOf(job.kind, redaction.error(errorKey(stored), job.kind))
  const same = groups.filter(
    ({ kind, error }) => errorIdOf(kind, redaction.error(error, kind)) === id,
  )
  const exact = isComplete && (same.length > 0 || groups.length < MAX_FAILURE_GROUPS)
  return { ...hour, sameError: sum(same.map(({ runs }) => runs)), error: { id, exact } }
}
