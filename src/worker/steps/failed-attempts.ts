import { shortenError } from '../../core/recorded-error.ts'
import type { StoredAttempt } from '../../jobs/inspect/history/steps.ts'
import { documentOf } from '../../jobs/inspect/records.ts'
import type { StepRow } from './step-statements.ts'

const MAX_FAILED_ATTEMPTS = 10

/** The row is saved with the whole list, so that the write is idempotent. */
export function withFailedAttempt(row: StepRow, attempt: StoredAttempt): StepRow {
  const attempts = documentOf<StoredAttempt[]>(row.failed_attempts ?? '[]')
  attempts.push({ ...attempt, error: shortenError(attempt.error) })
  // The first error stays, because it often causes the later ones.
  if (attempts.length > MAX_FAILED_ATTEMPTS) attempts.splice(1, 1)
  return { ...row, failed_attempts: JSON.stringify(attempts) }
}
