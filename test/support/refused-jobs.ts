import type { Mill } from '../../src/index.ts'

/** What an operator does after deploying corrected code. */
export async function continueRefused(mill: Pick<Mill, 'jobs'>): Promise<void> {
  await mill.jobs.reschedule({ waiting: 'refused' }, { delay: 0 })
}
