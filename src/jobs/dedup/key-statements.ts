import { pruneOldRows, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { INSERT_KEYED_BODY, KEYED, insertKeyedReady } from './insert-statements.ts'
import { hintsOf } from '../enqueue/enqueue-statements.ts'

/** A lock on a kind, or on a key of a kind. */
export interface LockRow {
  readonly name: string
  readonly is_shared: boolean
}

// For keys with scope `live` or `record`: calls for the same key are serialized. This must be a separate statement, so
// that the next one sees what the previous call has committed. Each kind comes before its keys.
export const lockKeys: Statement<{ locks: string }, { locked: number }> = statement(
  'lock_keys',
  `select millrace.lock_keys($locks::text::json) as locked`,
)

export interface ThrottleRow {
  /** The id of the new job. */
  readonly asked: string
  /** Null: another call has just taken the window, and this statement does not see it yet. */
  readonly job_id: string | null
  readonly is_new: boolean
  /** If a job with the same id exists: when it was enqueued. */
  readonly created_at: number | null
}

// For different keys with `throttle`. The call that writes the row of the window also inserts the job; the
// others get the id of that job. The row outlives the job. But if the job died, expired, was
// cancelled or is to be cancelled, its work was not done, and the next call takes the window.
//
// `held` sees the window as it was before this statement. If that one is over or void and another
// call has just taken a new one, no id is returned, and the next attempt sees the new window. A
// repeated id takes no window and returns its own job. Windows are compared with the time of the
// call, not with the current time: so the second of two jobs in one call never finds the window of
// the first over. `is true` keeps the planner from the index on `until`, which cannot find a key. The
// waiting job is found by its key, because a plan from when `ready` was empty may search an id in any index.
export const insertThrottled: Statement<
  { asks: string; asked_at: string; hint_until: string },
  ThrottleRow
> = statement(
  'throttle_ask',
  `
with ${KEYED},
own as materialized (
  select j.id, j.created_at
  from x
  cross join lateral (select id, created_at from millrace.jobs where id = x.id limit 1) j
),
held as materialized (
  select
    x.id, t.job_id,
    coalesce(
      (select f.state <> 'completed' from millrace.finished f where f.job_id = t.job_id),
      (select l.cancel_requested_at is not null from millrace.leases l where l.job_id = t.job_id),
      (
        select r.expires_at <= $now::text::timestamptz
        from millrace.ready r
        where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling in ('', t.job_id) and (r.job_id = t.job_id) is true
      ),
      false
    ) as is_void
  from x
  cross join lateral (
    select t.job_id
    from millrace.throttles t
    where t.kind = x.kind and t.dedup_key = x.dedup_key and (t.until > $asked_at::text::timestamptz) is true
    limit 1
  ) t
),
won as (
  insert into millrace.throttles as t (kind, dedup_key, until, job_id)
  select x.kind, x.dedup_key, $asked_at::text::timestamptz + x.window_ms * interval '1 millisecond', x.id
  from x
  where x.id not in (select id from own)
  order by x.kind collate "C", x.dedup_key collate "C"
  on conflict (kind, dedup_key) do update
    set until = excluded.until, job_id = excluded.job_id
    where t.until <= $asked_at::text::timestamptz or t.job_id in (select job_id from held where is_void)
  returning t.job_id
),
body as (
  ${INSERT_KEYED_BODY}
  where x.id in (select job_id from won)
  returning id
),
queued as (
  ${insertKeyedReady('x.id')}
  from x
  where x.id in (select id from body)
  returning queue, due_at
),
${hintsOf('queued')}
select
  x.id as asked,
  coalesce(body.id, own.id, held.job_id) as job_id,
  body.id is not null as is_new,
  (extract(epoch from own.created_at) * 1000)::float8 as created_at
from x
left join body on body.id = x.id
left join own on own.id = x.id
left join held on held.id = x.id and not held.is_void
where (select sent from hints) is not null`,
)

// Deletes windows a minute after their end, so that a client whose clock is a little late still
// finds them. It skips rows that an enqueue is just taking.
export const pruneThrottles: Statement<{ most: number }, { pruned: number }> = statement(
  'prune_throttles',
  pruneOldRows('millrace.throttles', 'until', '1 minute'),
)
