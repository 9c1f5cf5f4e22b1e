import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import {
  BODY_COLUMNS,
  KEYED_READY_COLUMNS,
  NEW_JOB_COLUMNS,
  hintsOf,
} from '../enqueue/enqueue-statements.ts'
import type { NewJobRow } from '../enqueue/enqueue-statements.ts'
import { pruneAt } from '../retention-statements.ts'
import { hasSteps } from './started-workflows.ts'
import { nextInputTime } from './key-rules.ts'

/**
 * A new job with a dedup key. `is_rerun`: it waits until no job with its key is running. `is_live`:
 * it is not inserted while one is running.
 */
export interface KeyedRow extends NewJobRow {
  readonly dedup_key: string
  readonly is_rerun?: boolean
  readonly is_live?: boolean
  /** Only if the kind has `throttle`. */
  readonly window_ms?: number
}

export interface InsertedRow {
  readonly id: string
}

export const KEYED: string = `
x as materialized (
  select *
  from json_to_recordset($asks::text::json) as a(dedup_key text, is_rerun boolean, is_live boolean, window_ms float8,${NEW_JOB_COLUMNS}
  )
)`

// An expired job keeps its key until a worker cleans up. So an enqueue that finds one ends it first.
// Without the limit the planner may turn the lookup into a hash join over all keyed jobs.
const EXPIRED = `
expired as (
  delete from millrace.ready
  where ctid = any (array(
      select r.tid
      from x
      cross join lateral (
        select r.ctid as tid
        from millrace.ready r
        where r.kind = x.kind and r.dedup_key = x.dedup_key and r.sibling = ''
          and (r.expires_at <= $now::text::timestamptz) is true
        limit 1
        for update
      ) r
    ))
  returning job_id, kind, queue, run, failures
),
swept as (
  insert into millrace.finished (job_id, state, reason, kind, queue, run, failures, finished_at, prune_at)
  select
    e.job_id, 'dead', 'expired', e.kind, e.queue, e.run, e.failures, $now::text::timestamptz,
    ${pruneAt('e.job_id', 'dead')}
  from expired e
  on conflict (job_id) do nothing
)`

const BODY_VALUES = `x.id, x.kind, x.queue, x.payload::json, x.priority, $asked_at::text::timestamptz, x.options::json, x.dedup_key`

export const INSERT_KEYED_BODY: string = `insert into millrace.jobs (${BODY_COLUMNS}, dedup_key)
  select ${BODY_VALUES}
  from x`

/** Inserts the jobs of `x` into `ready`. The caller adds the `from` clause. */
export const insertKeyedReady = (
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

// Inserts jobs whose keys are free. The unique index on (kind, dedup_key, sibling) decides: the row
// in `ready` is written first, and only those that were written get a row in `jobs`. That insert
// has no `on conflict`: if the id exists after all, the statement fails and the row in `ready` is
// undone. A job that is not inserted has found another with its key, or its id was enqueued before;
// `look_at_keys` says which.
//
// The order by key, in bytes as the client sorts, prevents deadlocks; of two jobs with one key the
// first wins. `ready` and `leases` are read in one snapshot, so a job that is claimed meanwhile is
// found in one of them. The checks are scalar subqueries, because for `not exists` the planner may
// hash a whole table when its statistics are old.
const insertIfKeyFree = (holdsKey: string): string => `
with ${KEYED},
${EXPIRED},
queued as (
  ${insertKeyedReady("''")}
  from x
  left join (select count(*) as swept from expired) e on true
  where (
      select true from millrace.ready r
      where r.kind = x.kind and r.dedup_key = x.dedup_key
        and (r.expires_at is null or r.expires_at > $now::text::timestamptz)
        and ${holdsKey}
      limit 1
    ) is null
    and (
      x.is_live is not true
      or (
        select true from millrace.leases l
        where l.kind = x.kind and l.dedup_key = x.dedup_key and l.cancel_requested_at is null
        limit 1
      ) is null
    )
    and (select true from millrace.jobs j where j.id = x.id limit 1) is null
    and (select true from millrace.journal e where e.asked_id = x.id limit 1) is null
  order by x.kind collate "C", x.dedup_key collate "C", x.id collate "C"
  on conflict (kind, dedup_key, sibling) where dedup_key is not null do nothing
  returning job_id, queue, due_at
),
body as (
  insert into millrace.jobs (${BODY_COLUMNS}, dedup_key, input_at)
  select ${BODY_VALUES}, ${nextInputTime('x')}
  from queued
  join x on x.id = queued.job_id
  returning id
),
${hintsOf('queued')}
select body.id
from body
where (select sent from hints) is not null`

export const insertKeyedJobs: Statement<KeyedInsertParams, InsertedRow> = statement(
  'place_keyed',
  insertIfKeyFree('true'),
)

// The same for keys that a pending workflow has. It takes longer to plan.
export const insertBesideWorkflows: Statement<KeyedInsertParams, InsertedRow> = statement(
  'place_beside_workflows',
  insertIfKeyFree(`(x.is_live or not ${hasSteps('r')})`),
)

// A second job with the same key, because `merge` decided `independent`. Its id is its `sibling`,
// as with a job that is retried, so the unique index allows it.
export const insertIndependentJobs: Statement<KeyedInsertParams, InsertedRow> = statement(
  'place_independent',
  `
with ${KEYED},
body as (
  ${INSERT_KEYED_BODY}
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
where (select sent from hints) is not null`,
)
