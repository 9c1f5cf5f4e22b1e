import { instantText } from '../core/time/instant-text.ts'
import { clientError } from '../errors.ts'
import type { DecisionParams } from '../journal/decisions.ts'
import type { RegisterContext } from './register.ts'
import { resumedFireAt } from './start.ts'
import { resumeSchedule } from './statements.ts'
import type { ScheduleRow } from './statements.ts'

/**
 * Ends a pause. The next time to fire is computed from the row, so if the row changes meanwhile,
 * this starts again. A schedule that is not paused stays as it is, and the result is false.
 */
export async function resume(
  getRow: () => Promise<ScheduleRow>,
  decision: DecisionParams,
  { executor, runner }: Pick<RegisterContext, 'executor' | 'runner'>,
): Promise<boolean> {
  for (let tries = 0; tries < MAX_ATTEMPTS; tries += 1) {
    const row = await getRow()
    if (row.paused_at === null) return false
    const next = resumedFireAt(row, executor.clock.now())
    const resumed = await runner().run(resumeSchedule, {
      schedule: row.schedule,
      revision: row.revision,
      next_boundary: next === null ? null : instantText(next),
      ...decision,
    })
    if (resumed.length > 0) return true
  }
  throw clientError('the schedule was changed during each attempt to resume it. Try again.', {
    statement: resumeSchedule.name,
    retryable: true,
  })
}

const MAX_ATTEMPTS = 10
