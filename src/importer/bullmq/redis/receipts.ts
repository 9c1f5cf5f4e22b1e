import { randomUUID } from 'node:crypto'
import { wait } from '../../../core/async/wait.ts'
import { instantText } from '../../../core/time/instant-text.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { unlistedStatement } from '../../../database/statement.ts'
import type { Target } from '../../target.ts'

// A receipt tells whether the transaction that wrote some jobs has committed. The jobs cannot tell, because their
// records may be gone. It is a row of `throttles`, whose rows also outlive jobs and are pruned by workers.

/** `unknown`: this database has no such receipt. */
export type Outcome = 'committed' | 'rolled-back' | 'running' | 'unknown'

const KEEP_MS = 365 * 86_400_000
// The server needs a moment to notice that an importer has died, and a live one to finish its batch.
const POLL_MS = 50
const MAX_POLLS = 100

/** Commits a new receipt, so that a receipt which is missing later is never taken for a rollback. */
export async function createReceipt({ runner, clock }: Target): Promise<string> {
  const receipt = randomUUID()
  await runner.run(insertReceipt, { receipt, until: instantText(clock.now() + KEEP_MS) })
  return receipt
}

/** The first statement of the transaction. It locks the receipt until the outcome is certain. */
export async function signReceipt(transaction: Runner, receipt: string): Promise<void> {
  const rows = await transaction.run(updateReceipt, { receipt })
  if (rows.length === 0) throw new Error(`the receipt ${receipt} was deleted. Import again.`)
}

export async function outcomeOf({ runner, clock }: Target, receipt: string): Promise<Outcome> {
  for (let polls = 0; polls < MAX_POLLS; polls += 1) {
    const [row] = await runner.run(readReceipt, { receipt })
    if (row?.outcome !== 'running') return row?.outcome ?? 'unknown'
    await wait(clock, POLL_MS)
  }
  return 'running'
}

/** Only for the importer that created it: another one does not know all queues that have its jobs. */
export async function removeReceipt({ runner }: Target, receipt: string): Promise<void> {
  await runner.run(deleteReceipt, { receipt })
}

type Key = { readonly receipt: string }

const IS_RECEIPT = `kind = 'millrace.import' and dedup_key = $receipt::text`

const insertReceipt = unlistedStatement<Key & { until: string }, never>(
  'insert_receipt',
  `
insert into millrace.throttles (kind, dedup_key, until, job_id)
values ('millrace.import', $receipt::text, $until::text::timestamptz, 'rolled-back')
on conflict (kind, dedup_key) do nothing`,
)

// The jobs are deleted in Redis after the commit, so a crash of the server must not undo it.
const updateReceipt = unlistedStatement<Key, unknown>(
  'update_receipt',
  `
update millrace.throttles set job_id = 'committed'
where ${IS_RECEIPT}
returning case when current_setting('synchronous_commit') = 'off' then set_config('synchronous_commit', 'on', true) end`,
)

const readReceipt = unlistedStatement<Key, { outcome: Outcome }>(
  'read_receipt',
  `
select coalesce((select job_id from millrace.throttles where ${IS_RECEIPT} for share skip locked), 'running') as outcome
from millrace.throttles
where ${IS_RECEIPT}`,
)

const deleteReceipt = unlistedStatement<Key, never>(
  'delete_receipt',
  `delete from millrace.throttles where ${IS_RECEIPT}`,
)
