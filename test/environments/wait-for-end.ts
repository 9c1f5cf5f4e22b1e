import { WaitTimeoutError } from 'millrace'
import type { FinishedJob, JobKind, Mill } from 'millrace'
import { collect } from '../support/collect.ts'

/**
 * Waits for the job to end and returns it. After a timeout, the error contains its record,
 * explanation and journal.
 */
export async function waitForEnd<K extends JobKind>(
  mill: Mill,
  kind: K,
  id: string,
): Promise<FinishedJob<K>> {
  try {
    return await mill.jobs.wait(kind, id, { timeout: '60s' })
  } catch (error) {
    if (!(error instanceof WaitTimeoutError)) throw error
    const details = {
      job: await mill.jobs.get(id),
      explained: await mill.jobs.explain(id),
      journal: await collect(mill.jobs.journal(id)),
    }
    throw new Error(`a job did not end: ${JSON.stringify(details)}`, { cause: error })
  }
}
