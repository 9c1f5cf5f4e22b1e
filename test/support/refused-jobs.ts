import type { Mill } from '../../src/index.ts'
import { collect } from './collect.ts'

/** What an operator does after deploying corrected code. By id, because a job from SQL may be newer than a manual clock. */
export async function continueRefused(mill: Pick<Mill, 'jobs'>): Promise<void> {
  const ids = (await collect(mill.jobs.list({ waiting: 'refused' }))).map(({ id }) => id)
  await mill.jobs.reschedule(ids, { delay: 0 })
}
