import { HINTS_FIT } from '../../database/notifier/notification-queue.ts'
import { sqlSendHint } from '../../database/notifier/relay-statements.ts'
import { NOW, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'

/** A new job, as the statements read it from `$asks`. Omitted fields are NULL. */
export interface NewJobRow {
  readonly id: string
  readonly kind: string
  readonly queue: StoredQueue
  readonly payload: string
  readonly priority: number
  readonly options?: string | undefined
  readonly lease_ms: number
  readonly delay_ms?: number
  readonly due_at?: string
  readonly expires_after_ms?: number
  readonly expires_at?: string
}

export type EnqueueParams = {
  readonly asks: string
  readonly hint_until: string
  /** The time of the call. A retry passes the same time again. */
  readonly now: string
}

/** The columns of a new job in a recordset. */
export const NEW_JOB_COLUMNS = `
    id text, kind text, queue text, payload text, priority smallint, options text, lease_ms bigint,
    delay_ms float8, due_at timestamptz, expires_after_ms float8, expires_at timestamptz`

export const BODY_COLUMNS = 'id, kind, queue, payload, priority, created_at, options'

const BODY_VALUES = `id, kind, queue, payload::json, priority, ${NOW}, options::json`

export const READY_COLUMNS =
  'job_id, queue, kind, priority, due_at, expires_at, lease_ms, run, failures'

export const KEYED_READY_COLUMNS: string = `${READY_COLUMNS}, reason, dedup_key, sibling`

const READY_VALUES = `
    a.id, a.queue, a.kind, a.priority,
    greatest(${NOW}, a.due_at, ${NOW} + a.delay_ms * interval '1 millisecond'),
    coalesce(a.expires_at, ${NOW} + a.expires_after_ms * interval '1 millisecond'),
    a.lease_ms, 0, 0`

/**
 * Inserts the jobs of a CTE that do not exist yet: first into `jobs`, then those that were inserted
 * into `ready`. So a repeated id changes nothing, also if its job has ended. The order by id prevents a deadlock
 * between two batches with the same ids. Each id must be in the CTE only once. Then `ready` needs no `on conflict`,
 * which would write a further WAL record for each row.
 */
export const insertNewJobs = (source: string): string => `
body as (
  insert into millrace.jobs (${BODY_COLUMNS})
  select ${BODY_VALUES}
  from ${source}
  order by id
  on conflict (id) do nothing
  returning id
),
queued as (
  insert into millrace.ready (${READY_COLUMNS})
  select ${READY_VALUES}
  from body
  join ${source} a on a.id = body.id
  returning queue, due_at
)`

/**
 * Notifies workers of the rows that a CTE put into `ready`, if they are due soon enough: once per
 * queue, on commit.
 */
export const hintsOf = (source: string): string => `
hints as (
  select count(${sqlSendHint("'due ' || floor(extract(epoch from h.due_at) * 1000)::bigint || ' ' || h.queue")}) as sent
  from (
    select queue, min(due_at) as due_at
    from ${source}
    where due_at <= (select $hint_until::text::timestamptz)
    group by queue
  ) h
  where ${HINTS_FIT}
)`

const NEW_JOBS = `
x as materialized (
  select *
  from json_to_recordset($asks::text::json) as a(${NEW_JOB_COLUMNS}
  )
)`

const newBodies = (source: string): string => `
body as (
  insert into millrace.jobs (${BODY_COLUMNS})
  select ${BODY_VALUES}
  from ${source}
)`

/** Inserts the jobs of a CTE, whose ids are certainly new. */
export const insertJobs = (source: string): string => `${newBodies(source)},
queued as (
  insert into millrace.ready (${READY_COLUMNS})
  select ${READY_VALUES}
  from ${source} a
  returning queue, due_at
)`

// For jobs whose ids are certainly new. It does not check whether they exist and returns no rows, so it is
// faster than `enqueue_missing_jobs`. If an id exists after all, the statement fails and nothing is written.
export const enqueueJobs: Statement<EnqueueParams, { hinted: number }> = statement(
  'enqueue_jobs',
  `
with ${NEW_JOBS},
${insertJobs('x')},
${hintsOf('queued')}
select sent::int4 as hinted
from hints`,
  { withoutSettings: 'prepared' },
)

/** The shared parameters of jobs that differ only in id and payload. */
export type CommonParams = {
  readonly kind: string
  readonly queue: StoredQueue
  readonly priority: number
  readonly options: string | null
  readonly lease_ms: number
  readonly due_at: string
  readonly expires_at: string | null
  /**
   * The text of the notification. Null: the jobs are due so late that polling finds them, or no hints are sent.
   */
  readonly hint: string | null
  readonly now: string
}

export type AlikeParams = CommonParams & {
  /** As an array literal. */
  readonly ids: string
  /** In the same order, with `RECORD_SEPARATOR` between them. */
  readonly payloads: string
}

// Workers get it when the insert commits.
const HINTED = `
select (${sqlSendHint('$hint::text')} is not null)::int4 as hinted
where $hint::text is not null and ${HINTS_FIT}`

// For jobs that differ in id and payload only, as in most batches. Everything else is passed once. The server splits
// two long strings, which is faster than parsing JSON and keeping its rows for the second insert.
export const enqueueAlikeJobs: Statement<AlikeParams, { hinted: number }> = statement(
  'enqueue_alike_jobs',
  `
with body as (
  insert into millrace.jobs (${BODY_COLUMNS})
  select id, $kind::text, $queue::text, payload::json, $priority::smallint, ${NOW}, $options::text::json
  from rows from (unnest($ids::text[]), string_to_table($payloads::text, E'\\x1E')) as a(id, payload)
),
queued as (
  insert into millrace.ready (${READY_COLUMNS})
  select
    id, $queue::text, $kind::text, $priority::smallint, (select $due_at::text::timestamptz),
    (select $expires_at::text::timestamptz), $lease_ms::bigint, 0, 0
  from unnest($ids::text[]) as a(id)
)${HINTED}`,
  { withoutSettings: 'prepared' },
)

const ONE_BODY = `body as (
  insert into millrace.jobs (${BODY_COLUMNS})
  values ($id::text, $kind::text, $queue::text, $payload::text::json, $priority::smallint, $now::text::timestamptz, $options::text::json)
)`

/** One job. */
export type OneParams = CommonParams & {
  readonly id: string
  readonly payload: string
}

// For a single job, as a web request enqueues it. It has no recordset, computes nothing that the
// client knows, and returns no rows: for one job these would take more time than the hint.
export const enqueueJob: Statement<OneParams, Record<string, never>> = statement(
  'enqueue_job',
  `
with ${ONE_BODY}
insert into millrace.ready (${READY_COLUMNS})
select
  $id::text, $queue::text, $kind::text, $priority::smallint, $due_at::text::timestamptz,
  $expires_at::text::timestamptz, $lease_ms::bigint, 0, 0
where $hint::text is null or not ${HINTS_FIT} or ${sqlSendHint('$hint::text')} is not null`,
  { withoutSettings: 'prepared' },
)

// The same with less planning, once the connection has compiled the function.
export const enqueueJobCached: Statement<OneParams, { done: string }> = statement(
  'enqueue_job_cached',
  `
select millrace.insert_plain_job(
  $id::text, $kind::text, $queue::text, $payload::text::json, $priority::smallint, $options::text::json, $now::text::timestamptz,
  $due_at::text::timestamptz, $expires_at::text::timestamptz, $lease_ms::bigint, $hint::text, $may_defer::boolean
)::text as done`,
)

/** A new job, and the worker that starts it at once. Without a worker it goes into `ready`. */
export interface StartingRow extends NewJobRow {
  readonly worker?: string
}

// For a batch in which some jobs start at once. They get a lease, as a claim would write it, and no
// row in `ready`. No worker is notified of them.
export const enqueueStartingJobs: Statement<EnqueueParams, { hinted: number }> = statement(
  'enqueue_starting_jobs',
  `
with x as materialized (
  select *
  from json_to_recordset($asks::text::json) as a(${NEW_JOB_COLUMNS}, worker text
  )
),
${newBodies('x')},
queued as (
  insert into millrace.ready (${READY_COLUMNS})
  select ${READY_VALUES}
  from x a
  where worker is null
  returning queue, due_at
),
leased as (
  insert into millrace.leases (
    job_id, worker, queue, kind, priority, started_at, lease_ends_at, due_at, lease_ms, run, failures
  )
  select
    id, worker, queue, kind, priority, ${NOW},
    ${NOW} + lease_ms * interval '1 millisecond', ${NOW}, lease_ms, 1, 0
  from x
  where worker is not null
),
${hintsOf('queued')}
select sent::int4 as hinted
from hints`,
)

export const enqueueMissingJobs: Statement<EnqueueParams, { id: string }> = statement(
  'enqueue_missing_jobs',
  `
with ${NEW_JOBS},
${insertNewJobs('x')},
${hintsOf('queued')}
select body.id
from body
where (select sent from hints) is not null`,
)

// After a lost response: which of these jobs were written? Their time shows that this call wrote them.
export const enqueuedJobs: Statement<{ ids: string; asked_at: string }, { id: string }> = statement(
  'enqueued_jobs',
  `
select id
from millrace.jobs
where id = any ($ids::text::text[])
  and created_at = $asked_at::text::timestamptz`,
)

export const kindsOfJobs: Statement<{ ids: string }, { id: string; kind: string }> = statement(
  'kinds_of_jobs',
  `
select j.id, j.kind
from unnest((select $ids::text::text[])) x (id)
cross join lateral (select id, kind from millrace.jobs where id = x.id limit 1) j`,
)

export type StartingParams = Omit<CommonParams, 'due_at' | 'expires_at' | 'hint'> & {
  readonly id: string
  readonly payload: string
  readonly worker: string
}

// For a single job that starts at once.
export const enqueueStartingJob: Statement<StartingParams, Record<string, never>> = statement(
  'enqueue_starting_job',
  `
with ${ONE_BODY}
insert into millrace.leases (
  job_id, worker, queue, kind, priority, started_at, lease_ends_at, due_at, lease_ms, run, failures
)
values (
  $id::text, $worker::text, $queue::text, $kind::text, $priority::smallint, $now::text::timestamptz,
  $now::text::timestamptz + $lease_ms::bigint * interval '1 millisecond', $now::text::timestamptz, $lease_ms::bigint, 1, 0
)`,
)
