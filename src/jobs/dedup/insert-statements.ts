import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import {
  BODY_COLUMNS,
  KEYED_READY_COLUMNS,
  NEW_JOB_COLUMNS,
  hintsOf,
} from '../enqueue/enqueue-statements.ts'
import type { NewJobRow } from '../enqueue/enqueue-statements.ts'
import { nextInputTime } from './key-rules.ts'

/**
 * A new job with a dedup key. `is_rerun`: it waits until no job with its key is running. `is_live`:
 * it is not inserted while one is running.
 */
export interface KeyedRow extends NewJobRow {
  readonly dedup_key: string
  readonly is_rerun?: boolean
  readonly is_live?: boolean
  /** It is not inserted while a job of another group is running with its key. */
  readonly is_within_group?: boolean
  /** Only if the kind has `throttle`. */
  readonly window_ms?: number
}

export interface InsertedRow {
  readonly id: string
}

const KEYED = `
x as materialized (
  select *
  from json_to_recordset($asks::text::json) as a(dedup_key text, is_rerun boolean,${NEW_JOB_COLUMNS}
  )
)`

const BODY_VALUES = `x.id, x.kind, x.queue, x.payload::json, x.priority, $asked_at::text::timestamptz, x.options::json, x.dedup_key`

const INSERT_KEYED_BODY = `insert into millrace.jobs (${BODY_COLUMNS}, dedup_key)
  select ${BODY_VALUES}
  from x`

/** Inserts the jobs of `x` into `ready`. The caller adds the `from` clause. */
const insertKeyedReady = (
  sibling: "''" | 'x.id',
): string => `insert into millrace.ready (${KEYED_READY_COLUMNS})
  select
    x.id, x.queue, x.kind, x.priority,
    case when x.is_rerun then 'infinity'::timestamptz
      else greatest($now::text::timestamptz, x.due_at, $asked_at::text::timestamptz + x.delay_ms * interval '1 millisecond')
    end,
    coalesce(x.expires_at, $asked_at::text::timestamptz + x.expires_after_ms * interval '1 millisecond'),
    x.lease_ms, 0, 0, case when x.is_rerun then 'rerun' end, x.dedup_key, ${sibling}`

/**
 * `asked_at` is the time of the call. A retry passes the same time again, and finds by it what an
 * earlier attempt has written. `$now` is the current time, which decides what has expired.
 */
export type KeyedInsertParams = {
  readonly asks: string
  readonly asked_at: string
  readonly hint_until: string
}

export const TIMING_ARGUMENTS =
  '$now::text::timestamptz, $asked_at::text::timestamptz, $may_defer::boolean, $hint_until::text::timestamptz'

// Inserts or merges one job. `job_id` is null if it has only locked the key, and the client has to decide.
export const enqueueKeyedJob: Statement<
  Omit<KeyedInsertParams, 'asks'> & { job: string; payload: string; mode: string },
  { job_id: string | null; is_replaced: boolean }
> = statement(
  'enqueue_keyed_job',
  `
select * from millrace.enqueue_keyed_job(
  $job::text, $payload::text, $mode::text, $now::text, $asked_at::text, $may_defer::boolean, $hint_until::text
)`,
)

// Inserts jobs whose keys are free. A job that is not inserted has found another with its key, or its id was enqueued
// before; `look_at_keys` says which.
const insertIfKeyFree = (skipsWorkflows: boolean): string => `
select millrace.insert_keyed_jobs($asks::text::json, ${TIMING_ARGUMENTS}, ${skipsWorkflows}) as id`

export const insertKeyedJobs: Statement<KeyedInsertParams, InsertedRow> = statement(
  'place_keyed',
  insertIfKeyFree(false),
)

// The same for keys that a pending workflow has.
export const insertBesideWorkflows: Statement<KeyedInsertParams, InsertedRow> = statement(
  'place_beside_workflows',
  insertIfKeyFree(true),
)

// Reruns of pending jobs that have saved their carry. Such a job has run, so the empty `sibling` is free.
export const insertBesideCarries: Statement<KeyedInsertParams, InsertedRow> = statement(
  'place_beside_carries',
  `
with ${KEYED},
queued as (
  ${insertKeyedReady("''")}
  from x
  on conflict do nothing
  returning job_id, queue, due_at
),
${hintsOf('queued')}
insert into millrace.jobs (${BODY_COLUMNS}, dedup_key, input_at)
select ${BODY_VALUES}, ${nextInputTime('x')}
from queued
join x on x.id = queued.job_id
where (select sent from hints) is not null
returning id`,
)

// A second job with the same key. Its id is its `sibling`, as with a job that is retried, so the unique index allows it.
const insertSibling = (insertBody: string): string => `
with ${KEYED},
body as (
  ${insertBody}
  order by id
  on conflict (id) do nothing
  returning id
),
queued as (
  ${insertKeyedReady('x.id')}
  from body
  join x on x.id = body.id
  on conflict (job_id) do nothing
  returning queue, due_at
),
${hintsOf('queued')}
select body.id
from body
where (select sent from hints) is not null`

// For `merge: 'independent'`, whose jobs have no order.
export const insertIndependentJobs: Statement<KeyedInsertParams, InsertedRow> = statement(
  'place_independent',
  insertSibling(INSERT_KEYED_BODY),
)

// For a merge function that returned `'independent'`. These jobs take turns, so they need an `input_at`: their `created_at` is the
// time of the call, which can precede the `input_at` of an earlier job of the same call.
export const insertInTurn: Statement<KeyedInsertParams, InsertedRow> = statement(
  'place_in_turn',
  insertSibling(`insert into millrace.jobs (${BODY_COLUMNS}, dedup_key, input_at)
  select ${BODY_VALUES}, ${nextInputTime('x')}
  from x`),
)
