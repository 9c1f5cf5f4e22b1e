import type { StoredQueue } from '../../../core/stored-queue.ts'
import { NOW, statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import { jobOf, successorOf } from '../../../jobs/dedup/key-rules.ts'
import { hasSlotInQueue } from '../../../jobs/inspect/explain/capacity-statements.ts'
import type { Slot } from '../../../jobs/inspect/explain/capacity-statements.ts'

export type DueSlotsParams = {
  readonly queue: string
  /** A JSON array of the values of `slot` to look for, each with the stored names to skip. */
  readonly slots: string
  readonly kinds: string
  /** Null: the queue and all its groups. */
  readonly only: StoredQueue | null
}

/** A queue or group with due jobs. Without a name: when the next job becomes due. */
export interface DueSlotsRow {
  readonly slot: Slot
  readonly queue: StoredQueue | null
  readonly due_at: number
}

// Reads only jobs that have a slot, however many others wait. It takes no lock. The limit is a subquery for the same
// reason as `OPAQUE_LIMIT`.
export const dueSlots: Statement<DueSlotsParams & { max: number; now: string }, DueSlotsRow> =
  statement(
    'due_slots',
    `
select s.slot, d.queue, ceil(extract(epoch from min(d.due_at)) * 1000)::float8 as due_at
from json_to_recordset($slots::text::json) as s(slot text, skipped jsonb)
cross join lateral (
  (
    select r.queue, r.due_at
    from millrace.ready r
    where ${hasSlotInQueue('s.slot', '$queue::text')}
      and r.due_at <= $now::text::timestamptz
      and (
        r.kind = any ($kinds::text::text[]) and s.skipped -> r.queue is null and r.queue = coalesce($only::text, r.queue)
        and (r.expires_at is null or r.expires_at > $now::text::timestamptz)
      ) is true
    order by r.due_at
    limit (select $max::int)
  )
  union all (
    select null, r.due_at
    from millrace.ready r
    where ${hasSlotInQueue('s.slot', '$queue::text')} and r.due_at > $now::text::timestamptz and r.due_at < 'infinity'
    order by r.due_at
    limit 1
  )
) d
group by 1, 2
order by 3, 2`,
  )

// A job is normally superseded when its successor is claimed. That cannot happen while it keeps the slot that the successor
// needs, so `overtaken` has the ids of such jobs.
export const offerSlots: Statement<
  { readonly queues: string },
  { readonly offered: number; readonly overtaken: string | null }
> = statement(
  'offer_slots',
  `
select millrace.offer_slots(null, 0) as offered, array_agg(h.job_id)::text as overtaken
from unnest($queues::text::text[]) as q(name)
cross join lateral (
  select r.job_id, r.run
  from millrace.ready r
  where ${hasSlotInQueue("'own'", 'q.name')} and r.due_at > ${NOW} and r.due_at < 'infinity'
    and (r.dedup_key is not null and r.reason is distinct from 'suspend') is true
  order by r.due_at
  offset 0
) h
${jobOf('h', 'j')}
where ${successorOf('j', 'h', 'true')} is not null`,
)
