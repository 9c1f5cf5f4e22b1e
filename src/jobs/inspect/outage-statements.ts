import { sqlQueueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { readyRow, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

/** A queue or group that a run has put on hold for an outage, with the latest such run. */
export interface OutageRow {
  readonly queue: StoredQueue
  readonly job_id: string
  readonly kind: string
  readonly error: string
  /** The end of the hold that this run has requested. */
  readonly until: number
}

const MAX_ENTRIES = 2_000

// A hold does not store its cause, so this searches the latest failures, and only if there is a hold. A run may have held
// the group of its job or the whole queue. The times must match, because a rate limit may have set the current hold.
export const outagesOfHolds: Statement<{ held_after: string }, OutageRow> = statement(
  'outages_of_holds',
  `
with outages as materialized (
  select e.id, e.job_id, millrace.readable(e.error) as error
  from (
    select e.id, e.job_id, e.error
    from millrace.journal e
    where e.outcome = 'retried' and (select true from millrace.queue_limits l where l.held_until > $held_after::text::timestamptz limit 1)
    order by e.at desc
    limit ${MAX_ENTRIES}
  ) e
  where strpos(e.error::text, '"outageUntil"') > 0
)
select distinct on (h.queue)
  h.queue, o.job_id, j.kind, left(o.error ->> 'message', 500) as error, (o.error ->> 'outageUntil')::float8 as until
from outages o
cross join lateral (
  (select r.kind, r.queue from ${readyRow('o.job_id')})
  union all
  select l.kind, l.queue from millrace.leases l where l.job_id = o.job_id
  union all
  select f.kind, f.queue from millrace.finished f where f.job_id = o.job_id
  limit 1
) j
cross join lateral (values (j.queue), (${sqlQueueOf('j.queue')})) n (queue)
cross join lateral (select l.queue, l.held_until from millrace.queue_limits l where l.queue = n.queue limit 1) h
where h.held_until > $held_after::text::timestamptz
  and abs(extract(epoch from h.held_until) * 1000 - (o.error ->> 'outageUntil')::float8) < 1000
order by h.queue, o.id desc`,
)
