import { toArrayLiteral } from '../../core/array-literal.ts'
import { unlistedStatement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { RENEWED_SUFFIX } from '../../database/takeover.ts'
import type { ClaimedRow } from '../../worker/claimed-row.ts'
import { LEASE_GRACE_MS } from '../../worker/lease/lease-renewal.ts'
import type { WorkerContext } from '../../worker/worker-context.ts'
import { recoverLostJobs } from '../drain/actions.ts'
import { readReport } from '../drain/run-report.ts'
import type { RunReport } from '../reports.ts'
import type { SimulatedProcess } from './process.ts'

// Recovery takes no time on the test's clock, so that `drain({ for })` means the same in every case.

// A lock without renewal lasts for its ttl, whether its process lives or not.
const expireProcess: Statement<{ ids: string; holders: string }, object> = unlistedStatement(
  'expire_process',
  `
with freed as (
  update millrace.locks set holder = null, expires_at = $now::text::timestamptz
  where holder = any ($holders::text::text[]) and holder like '%${RENEWED_SUFFIX}'
),
waiters as (delete from millrace.lock_waiters where holder = any ($holders::text::text[]))
update millrace.leases set lease_ends_at = $now::text::timestamptz - interval '${LEASE_GRACE_MS + 1} ms'
where job_id = any ($ids::text::text[])`,
)

const skipBackoff: Statement<{ id: string; run: number }, object> = unlistedStatement(
  'skip_backoff',
  `
with attempts as (
  update millrace.steps set until = $now::text::timestamptz
  where job_id = $id::text and run = $run::int and type = 'step' and until is not null
)
update millrace.ready set due_at = least(due_at, $now::text::timestamptz)
where job_id = $id::text and due_at < 'infinity'`,
)

/** Ends the leases and locks of a dead process early. The worker's own recovery decides the rest. */
export async function recoverProcess(
  context: WorkerContext,
  { lockParams }: SimulatedProcess,
  rows: readonly ClaimedRow[],
): Promise<void> {
  await context.executor.lane('claim').run(expireProcess, {
    ids: toArrayLiteral(rows.map((row) => row.job_id)),
    holders: toArrayLiteral([...lockParams]),
  })
  await recoverLostJobs('recovery', context)
}

/** Makes the jobs due whose runs the fault has ended. Returns the other rows. */
export async function redoRuns(
  { executor }: WorkerContext,
  rows: readonly ClaimedRow[],
  isDisturbed: (report: RunReport) => boolean,
): Promise<ClaimedRow[]> {
  const lane = executor.lane('claim')
  const others: ClaimedRow[] = []
  for (const row of rows) {
    const report = await readReport(lane, row)
    if (report === undefined || !isDisturbed(report)) others.push(row)
    // In a race, a job may have run again already.
    else if (row === rows.findLast(({ job_id }) => job_id === row.job_id))
      await lane.run(skipBackoff, { id: row.job_id, run: row.run })
  }
  return others
}
