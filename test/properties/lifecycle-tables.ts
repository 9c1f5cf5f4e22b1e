import type { Client } from 'pg'
import { jobsOf } from './lifecycle-model.ts'
import type { Job, Model } from './lifecycle-model.ts'

/**
 * One line for each job, in the same format for the model and the tables: its state and all that
 * determines its future. Times are relative to the start of the sequence.
 */
export type Snapshot = readonly string[]

export function modelSnapshot(model: Model, start: number): Snapshot {
  return jobsOf(model).map((job) => lineOf(rowOf(job), start))
}

export async function readRows(sql: Client): Promise<readonly Row[]> {
  return (await sql.query<Row>({ name: 'picture', text: SNAPSHOT })).rows
}

export function snapshotOf(rows: readonly Row[], start: number): Snapshot {
  return rows.map((row) => lineOf(row, start))
}

/** The violated invariants of the tables. */
export async function violationsIn(sql: Client): Promise<readonly string[]> {
  const { rows } = await sql.query<{ violation: string }>({ name: 'invariants', text: INVARIANTS })
  return rows.map(({ violation }) => violation)
}

export interface Row {
  readonly id: string
  readonly kind: string
  readonly key: string | null
  readonly state: string | null
  readonly queue: string
  readonly priority: number
  readonly lease_ms: number | null
  readonly run: number
  readonly failures: number
  readonly due: number | null
  readonly expires: number | null
  readonly reason: string | null
  readonly beside: boolean | null
  readonly worker: string | null
  readonly ends: number | null
  readonly cancelled: boolean | null
  readonly prune: number | null
  readonly v: number | null
  readonly carry: number | null
  readonly journal: string
  readonly successor: string | null
}

function rowOf(job: Job): Row {
  const { status } = job
  return {
    id: job.id,
    kind: job.kind,
    key: job.key,
    state: status.state,
    queue: job.queue,
    priority: job.priority,
    lease_ms: 'prune' in status ? null : job.leaseMs,
    run: job.run,
    failures: job.failures,
    due: 'due' in status ? status.due : null,
    expires: 'expires' in status ? status.expires : null,
    reason: 'reason' in status ? status.reason : null,
    beside: 'isSibling' in status ? status.isSibling : null,
    worker: 'worker' in status ? status.worker : null,
    ends: 'ends' in status ? status.ends : null,
    cancelled: 'isCancelled' in status ? status.isCancelled : null,
    prune: 'prune' in status ? status.prune : null,
    v: job.v,
    carry: job.carry,
    successor: null,
    journal: job.journal.join(', '),
  }
}

function lineOf(row: Row, start: number): string {
  const since = (instant: number | null): string => (instant === null ? '-' : `+${instant - start}`)
  const fields = [
    `${row.id} ${row.kind} ${row.key ?? '-'} v=${row.v} carry=${row.carry ?? '-'}: ${row.state}`,
    `in ${row.queue}/${row.priority} lease ${row.lease_ms ?? '-'}`,
    `run ${row.run} failures ${row.failures}`,
    `due ${since(row.due)} expires ${since(row.expires)}`,
    `reason ${row.reason ?? '-'} beside ${row.beside ?? '-'}`,
    `worker ${row.worker ?? '-'} ends ${since(row.ends)} cancelled ${row.cancelled ?? '-'}`,
    `prune ${since(row.prune)} [${row.journal}]`,
  ]
  return fields.join(' · ')
}

const ms = (column: string): string => `(extract(epoch from ${column}) * 1000)::float8`

// A job in two tables has two lines, and a row without a job has its own line.
const SNAPSHOT = `
select
  coalesce(j.id, p.job_id) as id, j.kind, j.dedup_key as key, p.state, p.queue,
  coalesce(p.priority, j.priority)::int as priority, p.lease_ms::float8 as lease_ms, p.run, p.failures,
  ${ms('p.due_at')} as due, ${ms('p.expires_at')} as expires, p.reason, p.beside, p.worker,
  ${ms('p.lease_ends_at')} as ends, p.cancelled, ${ms('p.prune_at')} as prune,
  (j.payload ->> 'v')::float8 as v, (c.carry ->> 'n')::float8 as carry,
  coalesce((
    select string_agg(
      e.outcome || ' ' || e.run || '/' || e.failures || coalesce(' ' || e.decision || ' ' || e.asked_id, ''),
      ', ' order by e.id
    )
    from journal e
    where e.job_id = j.id
  ), '') as journal,
  (select f.superseded_by from finished f where f.job_id = j.id) as successor
from jobs j
full join (
  select
    job_id, 'pending' as state, queue, priority, lease_ms, run, failures, due_at, expires_at, reason,
    sibling <> '' as beside, null as worker, null::timestamptz as lease_ends_at, null::boolean as cancelled,
    null::timestamptz as prune_at
  from ready
  union all
  select
    job_id, 'running', queue, priority, lease_ms, run, failures, due_at, expires_at, null, null, worker,
    lease_ends_at, cancel_requested_at is not null, null
  from leases
  union all
  select
    job_id, state, queue, null, null, run, failures, null, null, reason, null, null, null, null, prune_at
  from finished
) p on p.job_id = j.id
left join carries c on c.job_id = j.id
order by 1`

const INVARIANTS = `
with place as (
  select job_id, run, 0 as open, kind, dedup_key, sibling from ready
  union all select job_id, run, 1, kind, dedup_key, null from leases
  union all select job_id, run, 0, kind, null, null from finished
),
recorded as (
  select job_id, array_agg(run order by run) as runs
  from timeline
  where started_at is not null
  group by job_id
)
select coalesce(j.id, p.job_id) || ' stands in ' || count(p.job_id) || ' places' as violation
from jobs j
full join place p on p.job_id = j.id
group by j.id, p.job_id
having count(p.job_id) <> 1
union all
select p.job_id || ' has no body'
from place p
where not exists (select from jobs j where j.id = p.job_id)
union all
select p.job_id || ' began ' || p.run || ' runs, recorded are ' || coalesce(r.runs, '{}')::text
from place p
left join recorded r using (job_id)
where coalesce(r.runs, '{}') <> array(select generate_series(1, p.run - p.open))
union all
select 'the journal holds ' || e.job_id || ', which is gone'
from journal e
where not exists (select from jobs j where j.id = e.job_id)
union all
select 'a carry of ' || c.job_id || ', which is gone'
from carries c
where not exists (select from jobs j where j.id = c.job_id)
union all
select kind || ' ' || dedup_key || ' has ' || count(*) || ' live jobs that others merge with'
from place
where dedup_key is not null and sibling = ''
group by kind, dedup_key
having count(*) > 1`
