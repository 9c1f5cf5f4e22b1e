import { MAX_LISTED_WORKERS } from '../../core/counts.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { LIVE_COLUMNS } from '../../jobs/inspect/inspect-statements.ts'
import type { JobRow } from '../../jobs/inspect/inspect-statements.ts'
import { isAlive, KNOWN_WORKERS } from '../../jobs/inspect/known-workers.ts'

/** A worker with one of its jobs. A worker without jobs has one row, in which the job's id is null. */
export interface WorkerRow extends Omit<JobRow, 'id'> {
  readonly id: string | null
  readonly holder: string
  readonly began_at: number
  readonly seen_at: number
  readonly is_alive: boolean
  readonly is_stopped: boolean
  /** A lease has expired since it last reported, claimed or renewed. */
  readonly has_lapsed: boolean
  readonly concurrency: number
  readonly busy: number
  /** JSON objects of limits by name. */
  readonly queues: string
  readonly kinds: string
  /** JSON of a `StoredStall`. */
  readonly stall: string | null
}

export type WorkersParams = {
  readonly seen_after: string
  readonly alive_after: string
  readonly now: string
}

// Lost runs are searched among the newest failures, so that a flood of failures does not slow down the list.
const MAX_FAILURES = 2_000

// One snapshot of reports and leases. It reads 1 000 workers and 100 000 leases at most, and the
// records of 1 000 jobs: first the oldest of each worker. A lease without a report belongs to a
// client that claims manually.
export const listWorkers: Statement<WorkersParams, WorkerRow> = statement(
  'list_workers',
  `
with seen as materialized (
  select *
  from ${KNOWN_WORKERS} w
  where seen_at > $seen_after::text::timestamptz
  order by ${isAlive('w')} desc, seen_at desc
  limit ${MAX_LISTED_WORKERS}
),
held as materialized (
  select *
  from millrace.leases
  limit 100000
),
busy as (
  select
    worker, count(*) as jobs, min(started_at) as first_at, max(started_at) as last_at, max(lease_ends_at) as ends_at,
    max(greatest(started_at, lease_ends_at - lease_ms * interval '1 millisecond')) as renewed_at
  from held
  group by worker
),
expired as (
  select worker, max(at) as at
  from (
    (
      select worker, recovered_by, at
      from millrace.journal
      where outcome in ('retried', 'stale-recovered', 'dead') and at > $alive_after::text::timestamptz
      order by at desc
      limit ${MAX_FAILURES}
    )
    union all (
      select worker, recovered_by, finished_at
      from millrace.finished
      where state = 'dead' and finished_at > $alive_after::text::timestamptz
      order by finished_at desc
      limit ${MAX_FAILURES}
    )
    union all
    select worker, '', lease_ends_at from held where lease_ends_at < $now::text::timestamptz
  ) failures
  where recovered_by <> worker
  group by worker
),
listed as materialized (
  select *
  from (
    select *, row_number() over (partition by worker order by started_at, job_id) as ordinal
    from held
  ) numbered
  where ordinal <= 100
  order by ordinal
  limit 1000
),
known as (
  select
    coalesce(s.worker, b.worker) as holder,
    (extract(epoch from coalesce(s.started_at, b.first_at)) * 1000)::float8 as began_at,
    (extract(epoch from coalesce(s.seen_at, b.last_at)) * 1000)::float8 as seen_at,
    coalesce(${isAlive('s')}, b.ends_at > $now::text::timestamptz) as is_alive,
    s.is_stopped is true as is_stopped,
    (l.at > greatest(s.seen_at, b.renewed_at)) is true as has_lapsed,
    coalesce(s.concurrency, 0) as concurrency,
    coalesce(b.jobs, 0)::int4 as busy,
    coalesce(s.queues::text, '{}') as queues,
    coalesce(s.kinds::text, '{}') as kinds,
    s.stall::text as stall
  from seen s
  full join busy b on b.worker = s.worker
  left join expired l on l.worker = s.worker
)
select
  k.holder, k.began_at, k.seen_at, k.is_alive, k.is_stopped, k.has_lapsed, k.concurrency, k.busy, k.queues, k.kinds, k.stall,
  m.*
from known k
left join (
  select ${LIVE_COLUMNS}
  from listed l
  cross join lateral (select * from millrace.jobs j where j.id = l.job_id limit 1) j
  left join (select (null::millrace.ready).*) r on true
  left join (select (null::millrace.finished).*) f on true
) m on m.worker = k.holder
order by k.is_alive desc, case when k.is_alive then null else k.seen_at end desc, k.holder, m.started_at, m.id`,
)
