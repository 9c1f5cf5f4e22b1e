import { dateFrom } from '../../core/time/instant-text.ts'
import { decodeJson } from '../../core/json.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { unlistedStatement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { errorOf } from '../../jobs/inspect/records.ts'
import type { ClaimedRow } from '../../worker/claimed-row.ts'
import type { RunReport } from '../reports.ts'
import { queueFields } from '../../core/stored-queue.ts'
import { guardResult } from '../../core/unstored-result.ts'

interface RecordRow extends Pick<RunReport, 'outcome' | 'note'> {
  readonly at: number
  readonly due_at: number | null
  readonly payload: string
  readonly result: string | null
  readonly error: string | null
  readonly attachment: string | null
}

// The notification is for a `jobs.wait` from before the drain. The worker does not know of that
// wait, and it does not poll while the clock is frozen.
const recordOfRun: Statement<{ id: string; run: number }, RecordRow> = unlistedStatement(
  'record_of_run',
  `
select
  t.outcome, t.note, t.result::text, t.error::text, t.attachment::text,
  (select payload::text from millrace.jobs where id = $id::text) as payload,
  (extract(epoch from t.at) * 1000)::float8 as at,
  (extract(epoch from t.due_at) * 1000)::float8 as due_at,
  pg_notify('{{channel}}', 'ended ' || $id::text)::text as notified
from millrace.timeline t
where t.job_id = $id::text and t.run = $run::int and t.started_at is not null
order by t.entry
limit 1`,
)

/** Undefined: the run has no record. */
export async function readReport(
  runner: Runner,
  claimed: ClaimedRow,
): Promise<RunReport | undefined> {
  const { job_id: id, kind, queue, run } = claimed
  const [row] = await runner.run(recordOfRun, { id, run })
  if (row === undefined) return undefined
  const report = {
    id,
    kind,
    ...queueFields(queue),
    input: decodeJson(row.payload),
    run,
    outcome: row.outcome,
    at: new Date(row.at),
    dueAt: row.due_at === null ? null : dateFrom(row.due_at),
    result: decodeJson(row.result ?? 'null'),
    error: errorOf(row.error),
    note: row.note,
    attachment: decodeJson(row.attachment ?? 'null'),
  }
  return guardResult(report, row.result, `job ${id}`)
}
