import { HINTS_FIT } from '../database/notifier/notification-queue.ts'
import { NOW, readyRow, statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'
import type { NewJobRow } from '../jobs/enqueue/enqueue-statements.ts'

/** One message with a key, as `send_messages` reads it from `$messages`. */
export interface MessageRow extends NewJobRow {
  /** Its index in the call. Messages of one commit keep this order. */
  readonly nth: number
  readonly key: string
  readonly halts: boolean
}

/**
 * Writes messages that have a key. Each is a job in `ready` that is not due, because it waits for
 * its turn, and a row in `outbox_inbox`. When the transaction commits, a deferred trigger gives the
 * message its position in the order of the key.
 *
 * - No row of the key is locked, so a sender never waits for another, and a transaction that stays
 *   open delays only its own messages.
 * - If the statement is sent again, `on conflict` finds the job, and nothing else is written.
 * - `sibling` is the job's id, so messages with the same key are not merged, as jobs with a dedup
 *   key are.
 */
export const sendMessages: Statement<{ messages: string; hint_until: string }, { id: string }> =
  statement(
    'send_messages',
    `
select millrace.insert_messages(
  $messages::text::json, $now::text::timestamptz, $may_defer::boolean, $hint_until::text::timestamptz
) as id`,
  )

export type OrderParams = {
  readonly id: string
  readonly key: string
  readonly halts: boolean
  readonly options: string | null
  readonly hint_until: string
}

// Turns a pending job into what `send_messages` writes. It needs no guard, because its transaction has just
// settled the job's run: no other session sees the row in `ready`. It frees the slot of that run, which an earlier
// message may need.
export const orderMessage: Statement<OrderParams, { sent: number }> = statement(
  'order_message',
  `
with held as (
  update millrace.ready
  set due_at = 'infinity', reason = 'line', dedup_key = $key::text, sibling = job_id, slot = null
  where ctid = (select r.ctid from ${readyRow('$id::text')})
  returning job_id, kind
),
body as (
  update millrace.jobs
  set dedup_key = $key::text, options = $options::text::json, input_at = null
  where id = $id::text
),
arrived as (
  insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts)
  select job_id, kind, $key::text, ${NOW}, $halts::boolean
  from held
)
select count(pg_notify('{{channel}}', 'outbox'))::int4 as sent
from held
where $hint_until::text::timestamptz > '-infinity' and ${HINTS_FIT}`,
)
