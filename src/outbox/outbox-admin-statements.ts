import { MAX_WAITING_MESSAGES } from '../core/counts.ts'
import { HINTS_FIT } from '../database/notifier/notification-queue.ts'
import { decided } from '../journal/decisions.ts'
import { NOW, statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'

/** A dead message that halts its key. */
export interface HaltedRow {
  readonly outbox: string
  readonly key: string
  readonly id: string
  readonly dead_since: number
  /** How many messages of the key wait behind it. Counts to 1 000 at most. */
  readonly waiting: number
}

const HALTED = `
    f.state = 'dead' and l.halts and not l.is_over`

const MAX_DEAD_JOBS = 10_000

// Dead jobs are usually few. Then one list of them saves a lookup for each key.
export const haltedKeys: Statement<{ outbox: string | null; most: number }, HaltedRow> = statement(
  'halted_keys',
  `
with dead as materialized (
  select job_id from millrace.finished where state = 'dead' order by finished_at limit ${MAX_DEAD_JOBS}
)
select
  h.kind as outbox, h.key, h.job_id as id,
  (extract(epoch from f.finished_at) * 1000)::float8 as dead_since,
  (
    select count(*)
    from (
      select 1
      from millrace.outbox_line w
      where w.kind = h.kind and w.key = h.key and not w.is_over and w.job_id <> h.job_id
      limit ${MAX_WAITING_MESSAGES}
    ) w
  )::int4 as waiting
from (
  select * from millrace.outbox_heads where $outbox::text is null or kind = $outbox::text order by kind, key offset 0
) h
cross join lateral (select state, finished_at from millrace.finished f where f.job_id = h.job_id limit 1) f
cross join lateral (select halts, is_over from millrace.outbox_line l where l.job_id = h.job_id limit 1) l
where ((select count(*) from dead) = ${MAX_DEAD_JOBS} or h.job_id in (select job_id from dead))
  and ${HALTED}
order by h.kind, h.key
limit $most::int`,
)

// The caller names the key, or else the message, and then no other one is skipped.
//
// Marks the dead message as skipped and announces its key; only `take_turns` then gives the turn to
// the next message. The row is found by ctid: if the message was retried since the snapshot, its
// row has changed, and it must not be skipped. It is also acknowledged, or a finding would suggest a
// retry that delivers it out of order. A retry locks these rows in the other order, so that part does not wait.
export const skipHalted: Statement<
  {
    outbox: string
    key: string | null
    id: string | null
    by: string | null
    why: string | null
    hint_until: string
  },
  { id: string }
> = statement(
  'skip_halted',
  `
with halted as materialized (
  select l.ctid as tid
  from millrace.outbox_heads h
  cross join lateral (select state from millrace.finished f where f.job_id = h.job_id limit 1) f
  cross join lateral (
    select ctid, halts, is_over from millrace.outbox_line l where l.job_id = h.job_id limit 1
  ) l
  where h.kind = $outbox::text
    and h.key = coalesce($key::text, (select m.key from millrace.outbox_line m where m.job_id = $id::text limit 1))
    and ($id::text is null or h.job_id = $id::text)
    and ${HALTED}
),
due as materialized (
  select l.ctid as tid
  from millrace.outbox_line l
  where l.ctid = any (array(select tid from halted))
  for update
),
passed as (
  update millrace.outbox_line
  set is_over = true
  where ctid = any (array(select tid from due))
  returning job_id, kind, key, due_at, halts
),
arrived as (
  insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts, sent_at)
  select job_id, kind, key, due_at, halts, null
  from passed
),
acknowledged as (
  update millrace.finished
  set acknowledged_at = ${NOW}, acknowledged_by = $by::text, acknowledged_why = $why::text
  where job_id = any (array(
    select f.job_id from millrace.finished f
    where f.job_id = (select job_id from passed) and f.acknowledged_at is null
    for no key update skip locked
  ))
),
${decided('skip-message', { name: 'kind', job: 'job_id', changed: 'passed' })},
hints as (
  select count(pg_notify('{{channel}}', 'outbox')) as sent
  from (select 1 from passed limit 1) h
  where $hint_until::text::timestamptz > '-infinity' and ${HINTS_FIT}
)
select passed.job_id as id
from passed
where (select sent from hints) is not null`,
)

// Deletes the `outbox_line` rows of dead and cancelled messages whose record is gone. Until then
// they keep their position, for a manual retry.
export const pruneMessages: Statement<
  { after: string; most: number },
  { looked_at: number; last: string | null }
> = statement(
  'forget_messages',
  `
with slice as materialized (
  select l.ctid as tid, l.position, l.job_id
  from millrace.outbox_line l
  where l.is_over and l.position > $after::text::bigint
  order by l.position
  limit $most::int
),
due as materialized (
  select l.ctid as tid
  from millrace.outbox_line l
  where l.ctid = any (array(
    select s.tid from slice s where (select true from millrace.jobs j where j.id = s.job_id limit 1) is null
  ))
  for update skip locked
),
deleted as (
  delete from millrace.outbox_line
  where ctid = any (array(select tid from due))
)
select (select count(*) from slice)::int4 as looked_at, (select max(position) from slice)::text as last`,
)
