import type { Executor } from '../../../database/connections/executor.ts'
import { createLargeLane } from '../../../database/connections/large-lane.ts'
import { isRetryableWhileLeased, withRetries } from '../../../database/connections/with-retries.ts'
import { DatabaseError } from '../../../errors.ts'
import { claimedTexts } from '../../claim/send/claim-statements.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { Warnings } from '../../warnings.ts'

/**
 * Reads an input and a carry that were too large for the response to the claim. To be called when the
 * run starts. False: the database cannot be reached, so the job is put back. Rejects if the database
 * can be reached but cannot return them, since trying again would not help.
 */
export type ReadLargeValues = (row: ClaimedRow) => Promise<boolean>

export function createLargeValueReader(executor: Executor, warn: Warnings): ReadLargeValues {
  const { clock } = executor
  const lane = createLargeLane(executor, 'read')
  const warnNotRead = warn('a large input could not be read; its job goes back to the queue', {
    isFinal: true,
  })

  return async (row) => {
    try {
      const [values] = await withRetries({ clock, isTransient: isRetryableWhileLeased }, () =>
        lane.run(claimedTexts, { id: row.job_id }),
      )
      row.payload = values?.payload ?? null
      row.carry = values?.carry ?? null
      return true
    } catch (error) {
      if (error instanceof DatabaseError && !isRetryableWhileLeased(error)) throw error
      warnNotRead(error)
      return false
    }
  }
}
