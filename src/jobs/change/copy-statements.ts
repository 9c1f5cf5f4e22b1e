import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { hintsOf } from '../enqueue/enqueue-statements.ts'
import { RECORD_JOINS } from '../inspect/inspect-statements.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'

export type CopyParams = {
  readonly id: string
  readonly copy: string
  /** Null: the payload of the original. */
  readonly payload: string | null
  readonly by: string | null
  readonly why: string | null
  readonly hint_until: string
  readonly now: string
}

export interface CopiedRow {
  readonly kind: string
  readonly queue: StoredQueue
  /** False if there was a job with the id of the copy. Then nothing was written. */
  readonly is_new: boolean
}

// The queue and priority are those that the job has now: both may differ from those that it was enqueued with. The
// journal of the copy begins with an entry that says who made it, and from which job.
export const copyJob: Statement<CopyParams, CopiedRow> = statement(
  'copy_job',
  `
with source as materialized (
  select
    j.kind, coalesce(r.queue, l.queue, f.queue, j.queue) as queue, coalesce(r.priority, l.priority, j.priority) as priority,
    coalesce($payload::text::json, j.payload) as payload, j.options,
    case when j.options ->> 'leaseMs' ~ '^\\d{1,10}$' then (j.options ->> 'leaseMs')::bigint else 60000 end as lease_ms
  from millrace.jobs j
  ${RECORD_JOINS}
  where j.id = $id::text
),
body as (
  insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options)
  select $copy::text, kind, queue, payload, priority, $now::text::timestamptz, options
  from source
  on conflict (id) do nothing
  returning id
),
place as (
  insert into millrace.ready (job_id, queue, kind, priority, due_at, lease_ms, run, failures)
  select body.id, queue, kind, priority, $now::text::timestamptz, lease_ms, 0, 0
  from body
  cross join source
  returning queue, due_at
),
logged as (
  insert into millrace.journal (job_id, at, outcome, run, failures, due_at, decided_by, why, note)
  select id, $now::text::timestamptz, 'rescheduled', 0, 0, $now::text::timestamptz, $by::text, $why::text, 'copy of ' || $id::text
  from body
),
${hintsOf('place')}
select kind, queue, (select true from body) is true as is_new
from source
where (select sent from hints) is not null`,
)
