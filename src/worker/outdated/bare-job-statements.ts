import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

/** What a claim does not return. No row for a child, or for a job that was copied, rescheduled or retried manually. */
export const checkBareJob: Statement<{ id: string }, { lacks_expiry: boolean }> = statement(
  'check_bare_job',
  `
select (select l.expires_at is null from millrace.leases l where l.job_id = $id::text) is true as lacks_expiry
where not exists (select from millrace.children c where c.child_id = $id::text)
  and not exists (select from millrace.journal e where e.job_id = $id::text and e.outcome in ('rescheduled', 'redriven'))`,
)
