import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

export interface CancelledRunRow {
  readonly job_id: string
  readonly run: number
  readonly by: string | null
  /** A forced cancel waits for the end of the run's transaction. */
  readonly is_forced: boolean
}

// Finds them by the worker alone. A partial index has only the few leases with a cancel request. With ids
// in the condition the planner would use that index too, and scan all of it.
export const cancelledRuns: Statement<{ worker: string }, CancelledRunRow> = statement(
  'cancelled_runs',
  `
select job_id, run, cancel_by as by, is_cancel_forced is true as is_forced
from millrace.leases
where worker = $worker::text
  and cancel_requested_at is not null`,
)

export interface ForcedCancelRow {
  readonly job_id: string
  readonly run: number
  readonly by: string | null
  readonly why: string | null
}

// Finds the runs that a forced cancel has ended or is ending, and who requested it.
export const forcedCancels: Statement<{ ids: string; worker: string }, ForcedCancelRow> = statement(
  'forced_cancels',
  `
select job_id, run, decided_by as by, why
from millrace.finished
where job_id = any ($ids::text::text[])
  and worker = $worker::text
  and recovered_by = 'forced'
union all
select job_id, run, cancel_by, cancel_why
from millrace.leases
where job_id = any ($ids::text::text[])
  and (worker = $worker::text and is_cancel_forced) is true`,
)
