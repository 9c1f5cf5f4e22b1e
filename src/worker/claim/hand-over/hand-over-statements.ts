import { MAX_INT4, NOW, readyRow, statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import { startable } from '../../../jobs/inspect/explain/capacity-statements.ts'
import { completing, selectResult } from '../../settle/complete-statements.ts'
import type { CompleteParams } from '../../settle/complete-statements.ts'
import type { PassedKeys, SettleResult } from '../../settle/settle-statements.ts'
import { IS_UNLOCKED } from '../../lease/locked-leases.ts'
import { bodiesOf, LEASE, RESPONSE_COLUMNS, responseFrom, take } from '../send/claim-statements.ts'
import type { ClaimDefaultParams, PackedJobs } from '../send/claim-statements.ts'

export type HandOverParams = CompleteParams &
  ClaimDefaultParams & {
    /** A JSON object with `OfferParams` for the id of each job whose successor may be leased. */
    readonly offers: string
    readonly claim: number
    readonly due_before: string
    readonly now: string
  }

/** For a message: see `KeyShares`. For a job of a group: the scan position. */
export type OfferParams =
  | { readonly has_share: boolean }
  | { readonly mark_due: string; readonly mark_id: string }

export interface HandOverResponse extends SettleResult, PassedKeys, PackedJobs {
  /** A JSON object with a `Predecessor` for the id of each leased job. */
  readonly predecessors: string | null
}

/** `isOutranked`: a job of a higher priority is due, so the successor must not start. */
export type Predecessor = readonly [id: string, isOutranked: boolean]

const DUE_BEFORE = '$due_before::text::timestamptz'

/** Whether the queue of the job `r` has a due job in one of these priorities. */
const hasDueJob = (priorities: string): string => `(
      select true from (${priorities}) p(level)
      where (
        select true from millrace.ready u
        where u.queue = r.queue and u.priority = p.level and u.due_at <= ${DUE_BEFORE}
        order by u.due_at, u.job_id
        limit 1
      )
      limit 1
    ) is not null`

/**
 * Locks the row `r` of the successor. It gets the slot of the run `o`, so it must have the same kind and queue. A limited lease
 * must not end before the one that it replaces, because claims count from `first_lease_end`.
 */
const lockSuccessor = (tid: string, condition: string): string => `
  cross join lateral (
    select r.ctid as tid, r.job_id, r.queue, r.priority
    from millrace.ready r
    where r.ctid = ${tid} and (
      r.kind = o.kind and r.queue = o.queue and r.run = 0 and r.slot is null
      and (r.expires_at is null or r.expires_at > ${DUE_BEFORE}) and ${condition}
      and (o.limited_queue is null or ${NOW} + least(r.lease_ms, ${MAX_INT4}) * interval '1 millisecond' >= o.lease_ends_at)
    ) is true
    for update skip locked
  ) r`

// A queue or group has no more leases afterwards than before, so this needs no lock. It counts after the completions.
const CAPACITY = `
capacity as materialized (
  select c.queue, c.concurrency
  from (select limited_queue as queue, array_agg(queue) as names from offered where limited_queue is not null group by 1) q
  cross join lateral millrace.queue_capacity(q.queue, q.queue || q.names, $now::text::timestamptz, false) c
  where c.tokens = 'infinity' and ${startable('c')} > 0
)`

const hasNoLimit = (name: string): string =>
  `(${name} in (select queue from capacity where concurrency is null)) is true`

// Like `take_turns`, this decides from one snapshot, and replaces only a head that it has locked. It never deletes a head:
// a concurrent `take_turns` that still sees the lease may have consumed the inbox row of a new message.
const nextMessages = (isAllowed: string): string => `
messages as materialized (
  select
    r.tid, r.job_id, o.job_id as after_id, own.tid as line_tid, head.tid as head_tid, o.has_share,
    o.limited_queue, r.queue, r.priority, next.due_at as sent_due_at,
    ${hasDueJob('select generate_series(0, r.priority - 1)')} as is_outranked
  from offered o
  cross join lateral (
    select l.job_id, l.due_at
    from millrace.outbox_line l
    where l.kind = o.kind and l.key = o.dedup_key and not l.is_over and (l.job_id <> o.job_id) is true
    order by l.position
    limit 1
  ) next
  cross join lateral (
    select l.ctid as tid from millrace.outbox_line l where l.job_id = o.job_id limit 1 for update skip locked
  ) own
  cross join lateral (
    select h.ctid as tid
    from millrace.outbox_heads h
    where h.kind = o.kind and h.key = o.dedup_key and h.job_id = o.job_id
    limit 1
    for update skip locked
  ) head
  cross join lateral (select r.ctid as tid from ${readyRow('next.job_id')}) found${lockSuccessor('found.tid', "r.reason = 'line'")}
  where o.mark_id is null and next.due_at <= ${DUE_BEFORE} and (${isAllowed})
),
removed as (
  delete from millrace.outbox_line where ctid = any (array(select line_tid from messages))
),
moved as (
  update millrace.outbox_heads h
  set job_id = (select jsonb_object_agg(head_tid, job_id) from messages) ->> h.ctid::text
  where h.ctid = any (array(select head_tid from messages))
)`

const NEXT_IN_GROUPS = `
in_groups as materialized (
  select r.tid, r.job_id, o.job_id as after_id, o.limited_queue, next.due_at
  from (
    select distinct on (queue) *
    from offered
    where mark_id is not null and (queue in (select queue from capacity)) is true and ${hasNoLimit('limited_queue')}
  ) o
  cross join lateral (
    select r.ctid as tid, r.due_at
    from millrace.ready r
    where r.queue = o.queue and r.priority = o.priority and (r.due_at, r.job_id) >= (o.mark_due, o.mark_id)
      and r.due_at <= ${DUE_BEFORE}
    order by r.due_at, r.job_id
    limit 1
  ) next${lockSuccessor('next.tid', 'r.dedup_key is null')}
  where not ${hasDueJob('select level from generate_series(0, 9) level where level <> r.priority')}
)`

// Before the first due job of its priority, but no earlier than that: the age of the queue must not jump.
const KEPT_DUE_TIME = `greatest(r.sent_due_at, coalesce((
      select u.due_at - interval '1 millisecond' from millrace.ready u
      where u.queue = r.queue and u.priority = r.priority and u.due_at <= ${DUE_BEFORE}
      order by u.due_at, u.job_id
      limit 1
    ), ${NOW}))`

const ofChosen = (column: string): string =>
  `((select jsonb_object_agg(job_id, ${column}) from chosen) ->> job_id)`

const CHOSEN_MESSAGES = `
  select
    tid, job_id, after_id, limited_queue,
    case when is_outranked and has_share then ${KEPT_DUE_TIME} else ${NOW} end as due_at, is_outranked
  from messages r`

const CHOSEN_IN_GROUPS = `
  select tid, job_id, after_id, limited_queue, due_at, false as is_outranked from in_groups`

// Like `complete_runs`, and leases the jobs that waited only for these runs. Anything unusual is left to a claim.
//
// - `offered` has the completed runs whose slots the worker has kept.
// - `capacity` has those of their limited queues and groups that have room, and neither a rate nor a hold.
// - `messages` locks the next message of each outbox key, unless a limit applies to it. `removed` and `moved` give it the turn.
// - `in_groups` locks the first due job of each group, unless its queue has a limit, or priorities have to take turns.
// - `chosen` has both. A message is due from now on. If it is outranked, the worker returns it. A key with a share then
//   keeps its position, or each urgent job would send it to the end of the queue.
const handingOver = (parts: string, chosen: string, passedOn = 'null::text'): string => `
${completing(` and ${IS_UNLOCKED}`, ', dedup_key, priority, lease_ends_at, limited_queue').trim()},
offered as materialized (
  select
    c.*, (offer -> 'has_share')::boolean as has_share, (offer ->> 'mark_due')::timestamptz as mark_due,
    (offer ->> 'mark_id') collate "C" as mark_id
  from (select *, (select $offers::text::jsonb) -> job_id as offer from completed offset 0) c
  where offer is not null
),${parts},
chosen as materialized (${chosen}
),${bodiesOf('chosen')},${take(LEASE, { dueAt: `${ofChosen('due_at')}::timestamptz`, limitedQueue: ofChosen('limited_queue') })}
select
  result.*, ${passedOn} as passed_on, ${RESPONSE_COLUMNS},
  (select json_object_agg(job_id, json_build_array(after_id, is_outranked))::text from chosen) as predecessors${responseFrom('true')}
cross join (${selectResult('(select count(*) from x)')}
) result`

// These keys need no `take_turns`.
const PASSED_ON = '(select json_agg(after_id)::text from messages)'
const IS_UNLIMITED = 'o.limited_queue is null'
const HAS_NO_LIMIT = `${IS_UNLIMITED} or ${hasNoLimit('o.limited_queue')} and ${hasNoLimit('o.queue')}`

export const completeAndHandOver: Statement<HandOverParams, HandOverResponse> = statement(
  'complete_and_hand_over',
  handingOver(
    `${CAPACITY},${nextMessages(HAS_NO_LIMIT)},${NEXT_IN_GROUPS}`,
    `${CHOSEN_MESSAGES}\n  union all${CHOSEN_IN_GROUPS}`,
    PASSED_ON,
  ),
)

// For a single job, the server spends most of its time on setting up the plan. So the usual cases omit the other parts.
export const completeAndHandOverKeys: Statement<HandOverParams, HandOverResponse> = statement(
  'complete_and_hand_over_keys',
  handingOver(nextMessages(IS_UNLIMITED), CHOSEN_MESSAGES, PASSED_ON),
)

export const completeAndHandOverGroups: Statement<HandOverParams, HandOverResponse> = statement(
  'complete_and_hand_over_groups',
  handingOver(`${CAPACITY},${NEXT_IN_GROUPS}`, CHOSEN_IN_GROUPS),
)
