import { withRetries } from '../../../database/connections/with-retries.ts'
import type { RetryOptions } from '../../../database/connections/with-retries.ts'
import { statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import type { WorkerEnv } from '../../part.ts'
import type { RunServices } from '../handler/internals.ts'

export const skippingSchedule: Statement<{ readonly id: string }, { readonly schedule: string }> =
  statement(
    'skipping_schedule',
    `
select s.schedule
from millrace.schedules s
where s.schedule = (select j.schedule from millrace.jobs j where j.id = $id::text) and s.skips_overlap`,
  )

export function createScheduleCheck(env: WorkerEnv): NonNullable<RunServices['blocksSchedule']> {
  const { executor, clock, signal } = env
  const warn = env.warn('the schedule of a long run could not be read, so its timeout is delayed')
  return (run) => {
    const retrying: RetryOptions = {
      clock,
      signal,
      isTransient: () => true,
      until: () => (run.isDecided ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY),
      onFailure: warn,
    }
    const read = () => executor.lane('read').run(skippingSchedule, { id: run.id })
    return withRetries(retrying, read).then(
      (rows) => rows.length > 0,
      // The run has ended, or the worker stops.
      () => false,
    )
  }
}
