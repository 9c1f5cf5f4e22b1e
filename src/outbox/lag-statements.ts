import { NOW, readyRow, statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'
import { OUTBOX_NAMES } from './list-statements.ts'

export type OutboxLagParams = {
  /** Null: all outboxes. */
  readonly outbox: string | null
  /** How many keys are walked. The outboxes share them. */
  readonly max_keys: number
  readonly max_listed: number
  /** How many messages of a listed key are counted. */
  readonly max_counted: number
}

/** A listed key, or a whole outbox if `key` is null. */
export interface OutboxLagRow {
  readonly outbox: string
  readonly key: string | null
  readonly id: string | null
  readonly since: number | null
  readonly waiting: number
  readonly is_partial: boolean
}

const MAX_OUTBOXES = 1_000
const OLDEST_MESSAGES = 500
const FRONT_MESSAGES = 20

// The first messages of the key `k`. One that has ended stays in the line until a worker passes the turn on, so
// `state` is null for it, unless it halts the key.
const messagesOfKey = (limit: string | number): string => `(
    select l.job_id, l.position, l.due_at, row_number() over (order by l.position rows unbounded preceding) as nth,
      coalesce(
        (select 'undelivered' from ${readyRow('l.job_id')}),
        (select 'undelivered' from millrace.leases s where s.job_id = l.job_id limit 1),
        (select 'halting' from millrace.finished f where f.job_id = l.job_id and (l.halts and f.state || '' = 'dead') limit 1)
      ) as state
    from millrace.outbox_line l
    where l.kind = k.kind and l.key = k.key and not l.is_over
    order by l.position
    limit (select ${limit})
  )`

/**
 * Finds how far outboxes and their keys are behind. It reads `outbox_line`, because only workers fill `outbox_heads`.
 *
 * - `walked` skips from key to key, so that a long line does not hide the others.
 * - `keys` adds those of the oldest messages, whose ids sort first. That usually finds a stuck key beyond the walk.
 * - `ages` reads two due messages of each key, because a manual retry resets the due time of the first.
 *   A key whose front has none is `is_unknown`.
 */
export const outboxLag: Statement<OutboxLagParams, OutboxLagRow> = statement(
  'outbox_lag',
  `
with recursive ${OUTBOX_NAMES},
outboxes as materialized (
  (select kind from names where kind is not null and $outbox::text is null limit ${MAX_OUTBOXES})
  union all
  select $outbox::text where $outbox::text is not null
),
share as materialized (
  select greatest(1, $max_keys::int / greatest(1, count(*))) as keys, count(*) = ${MAX_OUTBOXES} as is_full from outboxes
),
walked as (
  select o.kind, 1 as nth, (
    select l.key from millrace.outbox_line l where l.kind = o.kind and not l.is_over order by l.key limit 1
  ) as key
  from outboxes o
  union all
  select w.kind, w.nth + 1, (
    select l.key from millrace.outbox_line l where l.kind = w.kind and l.key > w.key and not l.is_over order by l.key limit 1
  )
  from walked w
  where w.key is not null and w.nth <= (select keys from share)
),
keys as materialized (
  select kind, key from walked where key is not null
  union
  select kind, key
  from (select kind, key, is_over from millrace.outbox_line order by job_id limit ${OLDEST_MESSAGES}) l
  where not is_over and (kind in (select kind from outboxes)) is true
),
ages as materialized (
  select k.kind, k.key, a.*
  from keys k
  cross join lateral (
    select
      min(due_at) filter (where is_due) as since,
      bool_or(state = 'halting') as is_halted,
      not bool_or(is_due) as is_unknown
    from (
      select m.due_at, m.state, d.is_due
      from ${messagesOfKey(FRONT_MESSAGES)} m
      cross join lateral (select m.state is not null and m.due_at <= ${NOW} as is_due) d
      where d.is_due or m.nth = ${FRONT_MESSAGES}
      limit 2
    ) m
  ) a
)
select
  kind as outbox, null::text as key, null::text as id,
  (extract(epoch from min(since)) * 1000)::float8 as since,
  0 as waiting,
  count(*) > (select keys from share) or (select is_full from share) or bool_or(is_unknown) is true as is_partial
from ages
group by kind
union all
select k.kind, k.key, m.id, (extract(epoch from k.since) * 1000)::float8, m.waiting, m.is_partial
from (
  select * from ages where since is not null and not is_halted order by since, kind, key limit $max_listed::int
) k
cross join lateral (
  select
    (array_agg(job_id order by position) filter (where state is not null))[1] as id,
    count(state)::int4 as waiting,
    count(*) = $max_counted::int as is_partial
  from ${messagesOfKey('$max_counted::int')} m
) m
order by since, outbox, key`,
)
