import { sum } from '../../core/numbers.ts'
import { errorKey } from '../../index.ts'
import type { EntryAnswer, JobAnswer, JobPageAnswer } from '../api-types/jobs.ts'
import type { Board } from '../route.ts'

/** Statistics of the job's kind for the last hour; null if it did not run. */
export async function kindInLastHour(
  job: Pick<JobAnswer, 'queue' | 'kind'>,
  history: readonly EntryAnswer[],
  { numbers, redaction }: Board,
): Promise<JobPageAnswer['kind']> {
  const { kinds } = await numbers.rates.get()
  const rates = kinds.find(({ queue, kind }) => queue === job.queue && kind === job.kind)
  if (rates === undefined) return null
  const last = history.find(({ error }) => error !== null)?.error
  let sameError = 0
  if (last !== undefined && last !== null) {
    const { groups } = await numbers.failures.get()
    // Both are redacted, as the viewer sees them.
    const wanted = errorKey(last)
    const same = groups.filter(({ kind, error }) => {
      const shown = errorKey(redaction.error(error, kind))
      return kind === job.kind && shown.name === wanted.name && shown.message === wanted.message
    })
    sameError = sum(same.map(({ runs }) => runs))
  }
  const { completed, failed, runMs, waitMs } = rates
  return { completed: sum(completed), failed: sum(failed), runMs, waitMs, sameError }
}
