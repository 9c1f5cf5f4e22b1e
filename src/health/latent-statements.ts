import { sqlOption } from '../core/job-options.ts'
import { sqlQueueOf } from '../core/stored-queue.ts'
import type { StoredQueue } from '../core/stored-queue.ts'
import { firstRows, NOW, readyRow, statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'
import { blockerOf, jobOf } from '../jobs/dedup/key-rules.ts'
import { billedSlot, freeSlots, startable } from '../jobs/inspect/explain/capacity-statements.ts'
import { LIVE_WORKERS } from '../jobs/inspect/known-workers.ts'
import { hasOpenChild } from '../jobs/workflow/open-children.ts'
import { IS_EARLY, IS_WAKEABLE, isOver } from '../jobs/workflow/signal-statements.ts'
import { HOLDS_TURN } from '../outbox/turn-statements.ts'
import { dueJobs, SOON_MS } from '../queues/status-statements.ts'
import { isStillSuspended, OVERDUE } from '../worker/maintenance/suspensions.ts'

/** Jobs of a kind, in a queue or a group, that are not due only because no worker has made them due. */
export interface LatentRow {
  readonly queue: StoredQueue
  readonly kind: string
  readonly jobs: number
  /** One of them. For a hook, the job whose end enqueues it. */
  readonly job_id: string
  /** Null if they may have nothing to do. */
  readonly since: number | null
  /** How many jobs the queue may start. Null without limits. */
  readonly queue_room: number | null
  /** The same for the group, besides its due jobs. */
  readonly group_room: number | null
}

const MAX_SCANNED_PER_KEY = 10
const MAX_COUNTED_DUE = 100
const MAX_SCANNED_ARRIVALS = 100_000

// To pass a delayed message needs no lookup, so many of them hide no due one.
const DUE_ARRIVALS = `
    select kind, key
    from (select kind, key, due_at from millrace.outbox_inbox order by arrival desc limit (select ${MAX_SCANNED_ARRIVALS})) i
    where due_at <= ${NOW}`

/** An expired job counts as ended, because the next worker ends it. */
const hasEnded = (id: string): string => `coalesce(
      (select (r.expires_at <= ${NOW}) is true from ${readyRow(id)}),
      (select false from millrace.leases l where l.job_id = ${id} limit 1),
      true
    )`

const firstIfNoWorker = (ordered: string): string =>
  `(${firstRows(ordered, '$max_rows')}) x where (select count(*) = 0 from alive)`

const messagesOfKey = (order: 'asc' | 'desc', limit: number): string => `(
        select job_id, due_at from millrace.outbox_line l
        where l.kind = k.kind and l.key = k.key and not l.is_over
        order by l.position ${order}
        limit ${limit}
      )`

// While no worker runs, rows that start nothing accumulate. So each source is read from its newest row, if it has such
// an order. Work that a worker in `alive` is about to make due is left out.
//
// - `free_keys` has the outbox keys whose head has ended, and those with new messages and no head.
// - `messages` has the next message of each. After many cancelled ones, the last message stands in for it.
// - `links` has open children. `ending` has the jobs that a worker would end: expired ones, and children of ended jobs.
// - `wakeups` has the workflows with a new signal, an ended call, or a suspension that its worker did not confirm.
// - `latent` adds freed reruns, hooks, and ending jobs that free a slot or have children.
// - `room` has what the limits allow. Behind a rate that is at least 1, as in `restricted_queues`.
export const latentJobs: Statement<{ max_rows: number; alive_after: string }, LatentRow> =
  statement(
    'latent_jobs',
    `
with alive as materialized (
  select w.kinds from ${LIVE_WORKERS} w
),
handled as materialized (
  select distinct json_object_keys(kinds) collate "C" as kind from alive
),
free_keys as materialized (
  select kind, key
  from (${firstRows('select kind, key, job_id from millrace.outbox_heads order by kind, key', '$max_rows')}) h
  where case when kind not in (select kind from handled) then not ${HOLDS_TURN} end
  union
  select kind, key
  from (
    select distinct kind, key
    from (${firstRows(DUE_ARRIVALS, '$max_rows')}) i
    where kind not in (select kind from handled)
    offset 0
  ) i
  where (select ${HOLDS_TURN} from millrace.outbox_heads h where h.kind = i.kind and h.key = i.key limit 1) is not true
),
messages as (
  select m.job_id, m.queue, k.kind, m.slot, m.due_at as since
  from free_keys k
  cross join lateral (
    select h.job_id, h.due_at, r.queue, r.slot, r.reason
    from (${messagesOfKey('asc', MAX_SCANNED_PER_KEY)} union all ${messagesOfKey('desc', 1)}) h
    left join lateral (select r.queue, r.slot, r.reason from ${readyRow('h.job_id')}) r on true
    where r.queue is not null or ${HOLDS_TURN}
    limit 1
  ) m
  where m.reason = 'line' and m.due_at <= ${NOW}
),
links as materialized (
  select * from ${firstIfNoWorker(`
    select child_id, parent_id, name from millrace.children where outcome is null
    order by parent_id desc, name desc, position desc`)}
),
ending as materialized (
  select e.job_id, e.since, r.queue, r.kind, r.slot,
    case when e.is_expired then ${sqlOption('whenDead')} else ${sqlOption('whenCancelled')} end as hook
  from (
    select job_id, expires_at as since, true as is_expired from ${firstIfNoWorker(`
      select job_id, expires_at from millrace.ready where expires_at <= $now::text::timestamptz order by expires_at desc`)}
    union all
    select unnest(p.children), null, false
    from (select parent_id, array_agg(child_id) as children from links group by parent_id offset 0) p
    where ${hasEnded('p.parent_id')}
  ) e
  cross join lateral (select r.queue, r.kind, r.slot from ${readyRow('e.job_id')}) r
  ${jobOf('e', 'j')}
),
wakeups as (
  select job_id, sent_at as since
  from (select * from ${firstIfNoWorker('select job_id, name, is_of_child, sent_at from millrace.signals where is_new order by id desc')}) s
  where not ${isOver('s.job_id', 's.name', 's.is_of_child')} and not (${IS_EARLY})
  union all
  select c.parent_id, coalesce(
    (select f.finished_at from millrace.finished f where f.job_id = c.children[1] limit 1),
    (select r.expires_at from ${readyRow('c.children[1]')})
  )
  from (select parent_id, array_agg(child_id) as children from links group by parent_id, name offset 0) c
  where (select true from unnest(c.children) child (id) where not ${hasEnded('child.id')} limit 1) is null
  union all
  select job_id, null
  from ${firstIfNoWorker(`
    select job_id, run from millrace.suspensions where check_at <= $now::text::timestamptz - ${OVERDUE}
    order by check_at desc, job_id desc`)} and ${isStillSuspended('x')}
),
latent as (
  select * from messages
  union all
  select w.job_id, r.queue, r.kind, r.slot, w.since
  from (select job_id, min(since) as since from wakeups group by job_id) w
  cross join lateral (select r.* from ${readyRow('w.job_id')}) r
  where r.due_at > ${NOW} and (r.expires_at <= ${NOW}) is not true and ${IS_WAKEABLE}
  union all (
    select distinct on (r.kind, r.dedup_key) r.job_id, r.queue, r.kind, r.slot, j.created_at
    from (select * from ${firstIfNoWorker(`select * from millrace.ready where reason = 'rerun' order by kind, dedup_key`)}) r
    ${jobOf('r', 'j')}
    where (r.expires_at <= ${NOW}) is not true and ${blockerOf('j')} is null
  )
  union all
  select job_id, hook ->> 'queue', hook ->> 'kind', null, since
  from ending
  where hook ->> 'queue' is not null and hook ->> 'kind' is not null
  union all
  select job_id, queue, kind, slot, null from ending e where slot = 'own' or ${hasOpenChild('e.job_id')}
),
counts as materialized (
  select ${sqlQueueOf('queue')} as name, queue, kind, slot, count(*) as jobs, min(job_id) as job_id, min(since) as since
  from latent
  where not array[queue, ${sqlQueueOf('queue')}] && array(select queue from millrace.queues where paused_at is not null)
  group by queue, kind, slot
),
room as materialized (
  select jsonb_object_agg(concat(q.slot, ' ', c.queue), n.jobs - case
    when c.queue = q.name or q.slot is not null or n.jobs > ${MAX_COUNTED_DUE} then 0
    else (select count(*) from ${dueJobs('c.queue', 'n.jobs')} d)
  end) as jobs
  from (
    select name, slot, array_agg(distinct queue) as queues from counts
    group by name, slot
    having (select true from millrace.queue_limits l where l.queue = name limit 1)
  ) q
  cross join lateral millrace.limit_capacity(q.name, q.name || q.queues, ${NOW}, false, ${billedSlot('q.slot', 'q.name')}) c
  cross join lateral (select greatest(${startable('c', SOON_MS)}, (c.held_until is null and ${freeSlots('c')} > 0)::int) as jobs) n
)
select
  queue, kind, jobs::int4 as jobs, job_id, (extract(epoch from since) * 1000)::float8 as since,
  ((select jobs from room) ->> concat(slot, ' ', name))::int4 as queue_room,
  ((select jobs from room) ->> concat(slot, ' ', queue))::int4 as group_room
from counts
order by since, job_id`,
  )
