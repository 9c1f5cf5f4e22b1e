// A workflow that returns right after an empty `receive` does not complete if a signal for it has arrived (ADR 86).
// Senders share a lock before they check that the job is live. So each one commits first, or sees that the job has ended.
import type { Runner } from '../../database/connections/executor.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

type ReceiveParams = { readonly id: string; readonly name: string }

/** Rolls a completion back. */
export class SignalConflict extends Error {
  /** False: no signal is visible yet, but the transaction of a sender is open. */
  readonly hasArrived: boolean

  constructor(hasArrived: boolean) {
    super(
      hasArrived ? 'a signal has arrived' : 'a transaction that has sent a signal is still open',
    )
    this.hasArrived = hasArrived
  }
}

/**
 * Throws `SignalConflict` unless the job may complete. It must come last in the transaction: senders wait for
 * the lock until the commit, and may hold the key of a follow-up.
 */
export async function assertNoSignal(
  runner: Runner,
  { id, kind }: { readonly id: string; readonly kind: string },
  name: string,
): Promise<void> {
  const [lock] = await runner.run(lockSignals, { id, kind })
  // A second statement, so that its snapshot includes all senders that have held the lock.
  const hasArrived = (await runner.run(findUnreadSignal, { id, name })).length > 0
  if (hasArrived || lock?.is_locked !== true) throw new SignalConflict(hasArrived)
}

// It does not wait, or later senders would queue behind it.
export const lockSignals: Statement<{ id: string; kind: string }, { is_locked: boolean }> =
  statement(
    'lock_signals',
    `select pg_try_advisory_xact_lock(millrace.signal_lock_id($kind::text, $id::text)) as is_locked`,
  )

export const findUnreadSignal: Statement<ReceiveParams, { name: string }> = statement(
  'find_unread_signal',
  `
select n.name
from json_array_elements_text((select accepts from millrace.steps where job_id = $id::text and name = $name::text)) n (name)
cross join lateral (
  select from millrace.signals g
  where g.job_id = $id::text and g.name = n.name collate "C" and not g.is_of_child
    and g.id not in (select signal_id from millrace.steps where job_id = $id::text and signal_id is not null)
  order by g.id
  limit 1
) g
limit 1`,
)

// Runs in the transaction that has settled the run. The deadline stays, so the wait ends in the next run.
export const reopenReceive: Statement<ReceiveParams, never> = statement(
  'reopen_receive',
  `
update millrace.steps
set outcome = 'waiting', end_order = null, finished_at = null, is_handled = null
where job_id = $id::text and name = $name::text`,
)
