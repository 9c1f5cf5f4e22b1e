import { WITH_CHOSEN_QUEUE } from '../../core/job-options.ts'
import { isReadyRowOf, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { hintsOf } from '../enqueue/enqueue-statements.ts'
import { sqlQueueOf, sqlWithQueue } from '../../core/stored-queue.ts'
import { OPAQUE_IDS } from './cancel-statements.ts'
import type { ChangeParams } from './cancel-statements.ts'

export type RescheduleParams = ChangeParams & {
  /** The new time, or the delay from now; both null: unchanged. A time in the past means now. */
  readonly due_at: string | null
  readonly delay_ms: number | null
  /** Null: unchanged. */
  readonly priority: number | null
  /** Null: unchanged. A job keeps its group. */
  readonly queue: string | null
  readonly hint_until: string
}

interface RescheduledRow {
  readonly job_id: string
  readonly reason: string | null
  readonly expires_first: boolean | null
}

// A manual move is as deliberate as a queue that the call passed (`chosen-options.ts`).
const OPTIONS = `case when $queue::text is null then options else ${WITH_CHOSEN_QUEUE} end`

// Changes pending jobs only. A claim that began earlier skips the changed row and takes it next time. Priority and queue in
// `jobs` change as well, so that a later retry or copy keeps them. A job that waits for the end of a run of its key gets the time too, and
// its claim checks the key again. A message that waits behind another of its key keeps its position; the new time counts when it is
// next. A suspended workflow keeps its time, which is that of its waits. Steps in backoff get the new time.
export const rescheduleJobs: Statement<RescheduleParams, RescheduledRow> = statement(
  'reschedule_jobs',
  `
with waiting as materialized (
  select ctid as tid, job_id, ${sqlQueueOf('queue')} as queue
  from millrace.ready
  where ${isReadyRowOf(OPAQUE_IDS)}
    and 'pending' = any ($states::text::text[])
  for update skip locked
),
moment as materialized (
  select greatest(
    $now::text::timestamptz,
    coalesce($due_at::text::timestamptz, $now::text::timestamptz + $delay_ms::float8 * interval '1 millisecond')
  ) as due_at
  where $due_at::text is not null or $delay_ms::float8 is not null
),
changed as (
  update millrace.ready
  set
    due_at = case when reason in ('line', 'suspend') then due_at else coalesce((select due_at from moment), due_at) end,
    reason = case when reason = 'rerun' and exists (select from moment) then null else reason end,
    priority = coalesce($priority::int, priority),
    queue = coalesce(${sqlWithQueue('queue', '$queue::text')}, queue)
  where ctid = any (array(select tid from waiting))
  returning job_id, queue, due_at, run, failures, priority, reason, expires_at
),
in_line as (
  update millrace.outbox_line
  set due_at = (select due_at from moment)
  where job_id = any (array(select job_id from changed where reason = 'line' and exists (select from moment)))
),
attempts as (
  update millrace.steps
  set until = (select due_at from moment)
  where job_id = any (array(select job_id from changed where run > 0 and reason is distinct from 'suspend' and exists (select from moment)))
    and type = 'step' and outcome = 'waiting' and until is not null
),
bodies as (
  update millrace.jobs
  set priority = coalesce($priority::int, priority), queue = coalesce(${sqlWithQueue('queue', '$queue::text')}, queue),
    options = ${OPTIONS}
  where id = any (array(select job_id from changed))
    and ($priority::int is not null or $queue::text is not null)
),
logged as (
  insert into millrace.journal (job_id, at, outcome, run, failures, due_at, decided_by, why, note)
  select
    job_id, $now::text::timestamptz, 'rescheduled', run, failures, due_at, $by::text, $why::text,
    case when $queue::text is not null then (
      select 'moved from queue ' || w.queue || ' to ' || $queue::text from waiting w where w.queue <> $queue::text and w.job_id = changed.job_id
    ) end
  from changed
),
${hintsOf('changed')}
select changed.job_id, changed.reason, changed.expires_at <= (select due_at from moment) as expires_first
from changed
where (select sent from hints) is not null`,
)
