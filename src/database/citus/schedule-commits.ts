// `schedules` has no trigger for two-phase commit (ADR 60), so a transaction that changes a schedule inserts and deletes a
// consumer of that name. The trigger of `consumers` still fires, so existing installations need no new trigger.
import type { Runner } from '../connections/runner.ts'
import { unlistedStatement } from '../statement.ts'

// Applications cannot use this prefix.
const STREAM = 'millrace.schedules'

/** The subject under which the commit is recorded, in SQL. */
export const scheduleSubjectOf = (name: string): string => `'consumer ${STREAM} ' || ${name}`

const insertMarker = unlistedStatement(
  'insert_schedule_marker',
  `insert into millrace.consumers (stream, consumer, token) values ('${STREAM}', $schedule::text, 0)
on conflict (stream, consumer) do update set token = 0`,
)
const deleteMarker = unlistedStatement(
  'delete_schedule_marker',
  `delete from millrace.consumers where stream = '${STREAM}' and consumer = $schedule::text`,
)

export async function recordScheduleCommit(runner: Runner, schedule: string): Promise<void> {
  await runner.run(insertMarker, { schedule })
  await runner.run(deleteMarker, { schedule })
}
