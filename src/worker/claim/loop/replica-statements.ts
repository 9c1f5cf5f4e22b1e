import { HINTS_FIT } from '../../../database/notifier/notification-queue.ts'
import { statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'

// The other live workers with the same queues and kinds.
export const workerReplicas: Statement<
  { worker: string; alive_after: string },
  { worker: string }
> = statement(
  'worker_replicas',
  `
select other.worker
from millrace.workers own
join millrace.workers other on other.queues::text = own.queues::text and other.kinds::text = own.kinds::text
where own.worker = $worker::text
  and other.worker <> own.worker
  and other.seen_at > $alive_after::text::timestamptz`,
)

export const announceWorker: Statement<{ hint: string }, { sent: number }> = statement(
  'announce_worker',
  `
select count(pg_notify('{{channel}}', $hint::text))::int4 as sent
where ${HINTS_FIT}`,
)
