import { HINTS_FIT } from '../database/notifier/notification-queue.ts'
import { statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'
import { isPattern } from '../jobs/inspect/explain-statements.ts'
import { decided } from '../journal/decisions.ts'
import type { DecisionParams } from '../journal/decisions.ts'
import { LIVE_COLUMNS, RECORD_JOINS } from '../jobs/inspect/inspect-statements.ts'
import type { JobRow } from '../jobs/inspect/inspect-statements.ts'

/** The pause and the defaults of a queue. */
export interface QueueRow {
  readonly queue: string
  readonly paused_at: number | null
  readonly defaults: string | null
}

type Named = { readonly queue: string }

// Each change sends a notification in the same commit, even if the client sends none with its jobs
// (`wake: 'poll'`). Changes are rare, and workers with a listening connection read the settings only
// once a minute.
const ANNOUNCED = `
hints as (
  select count(pg_notify('{{channel}}', 'queues')) as sent
  from changed
  where ${HINTS_FIT}
)
select changed.queue
from changed
where (select sent from hints) is not null`

export const QUEUE_ROWS = `
select queue, (extract(epoch from paused_at) * 1000)::float8 as paused_at, defaults::text as defaults
from millrace.queues
order by queue`

export const readQueues: Statement<Record<string, never>, QueueRow> = statement(
  'read_queues',
  QUEUE_ROWS,
)

// Lists queues with settings, queues with waiting jobs (found by one index probe from name to name),
// and queues that workers serve. The decision to pause a queue has the time of the pause; that of an earlier release has
// none.
export const listQueues: Statement<
  Record<string, never>,
  QueueRow & { readonly paused_by: string | null; readonly paused_why: string | null }
> = statement(
  'list_queues',
  `
with recursive waiting as (
  (select r.queue from millrace.ready r order by r.queue limit 1)
  union all
  select (select r.queue from millrace.ready r where r.queue > w.queue order by r.queue limit 1)
  from waiting w
  where w.queue is not null
),
known as (
  select queue from waiting where queue is not null
  union
  select queue from millrace.queues
  union
  select replace(served.name, '[*]', '*')
  from millrace.workers w
  cross join lateral json_object_keys(w.queues) served (name)
  where not ${isPattern('served.name')}
)
select
  k.queue, (extract(epoch from q.paused_at) * 1000)::float8 as paused_at, d.decided_by as paused_by, d.why as paused_why,
  q.defaults::text as defaults
from known k
left join millrace.queues q on q.queue = k.queue
left join lateral (
  select d.decided_by, d.why
  from millrace.decisions d
  where d.what = 'pause-queue' and d.name = q.queue and d.at = q.paused_at
  order by d.id
  limit 1
) d on true
order by k.queue`,
)

// The order of the claim: priority, due time, id. Each priority is a scan of ready_claim that ends after $most jobs.
export const nextJobs: Statement<Named & { readonly most: number }, JobRow> = statement(
  'next_jobs',
  `
with next as materialized (
  select r.job_id, r.priority, r.due_at
  from generate_series(0, 9) p (level)
  cross join lateral (
    select r.job_id, r.priority, r.due_at
    from millrace.ready r
    where r.queue = $queue::text
      and r.priority = p.level::smallint
      and r.due_at <= $now::text::timestamptz
      and (r.expires_at is null or r.expires_at > $now::text::timestamptz)
    order by r.due_at, r.job_id
    limit $most::int
  ) r
  order by r.priority, r.due_at, r.job_id
  limit $most::int
)
select ${LIVE_COLUMNS}
from next
cross join lateral (select * from millrace.jobs j where j.id = next.job_id limit 1) j
${RECORD_JOINS}
order by next.priority, next.due_at, next.job_id`,
)

// Pausing a paused queue keeps the time of the first pause.
export const pauseQueue: Statement<Named & DecisionParams, Named> = statement(
  'pause_queue',
  `
with changed as (
  insert into millrace.queues as q (queue, paused_at)
  values ($queue::text, $now::text::timestamptz)
  on conflict (queue) do update set paused_at = coalesce(q.paused_at, excluded.paused_at)
  returning queue, paused_at
),
${decided('pause-queue', { name: 'queue', changed: 'changed where paused_at = $now::text::timestamptz' })},
${ANNOUNCED}`,
)

export const resumeQueue: Statement<Named & DecisionParams, Named> = statement(
  'resume_queue',
  `
with changed as (
  update millrace.queues
  set paused_at = null
  where queue = $queue::text
    and paused_at is not null
  returning queue
),
${decided('resume-queue', { name: 'queue', changed: 'changed' })},
${ANNOUNCED}`,
)

// An application may set the same defaults at every start. That changes nothing.
export const setQueueDefaults: Statement<
  Named & DecisionParams & { readonly defaults: string | null },
  Named
> = statement(
  'set_queue_defaults',
  `
with changed as (
  insert into millrace.queues as q (queue, defaults)
  values ($queue::text, $defaults::text::json)
  on conflict (queue) do update set defaults = excluded.defaults
  where q.defaults::text is distinct from excluded.defaults::text
  returning queue
),
${decided('set-queue', { name: 'queue', changed: 'changed' })},
${ANNOUNCED}`,
)

// Settings do not count: earlier releases stored them for patterns too.
export const queueInUse: Statement<Named, { readonly is_used: boolean }> = statement(
  'queue_in_use',
  `
select coalesce(
  (select true from millrace.ready r where r.queue = $queue::text limit 1),
  (select true from millrace.leases l where l.queue = $queue::text limit 1),
  (select true from millrace.workers w where w.queues -> replace($queue::text, '*', '[*]') is not null limit 1),
  false
) as is_used`,
)
