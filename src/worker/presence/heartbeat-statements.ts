import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { LIVE_WORKERS } from '../../jobs/inspect/known-workers.ts'

export type HeartbeatParams = {
  readonly worker: string
  readonly started_at: string
  readonly concurrency: number
  readonly busy: number
  /** JSON objects of caps by name; null: none. */
  readonly queues: string
  readonly kinds: string
  readonly client: string
  readonly login_refused_at: string | null
  readonly connections: number | null
  readonly schema_version: number
  /** JSON of a `StoredStall`. */
  readonly stall: string | null
  /** Workers not seen since then are removed with it. */
  readonly gone_before: string
}

export const tellWorker: Statement<HeartbeatParams, { worker: string }> = statement(
  'tell_worker',
  `
with stale as materialized (
  select w.ctid as tid
  from millrace.workers w
  where w.seen_at < $gone_before::text::timestamptz
    and w.worker <> $worker::text
  for update skip locked
),
removed as (
  delete from millrace.workers
  where ctid = any (array(select tid from stale))
)
insert into millrace.workers as w (worker, started_at, seen_at, concurrency, busy, queues, kinds, schema_version, stall, connections, client, login_refused_at)
values (
  $worker::text, $started_at::text::timestamptz, $now::text::timestamptz, $concurrency::int, $busy::int,
  $queues::text::json, $kinds::text::json, $schema_version::int, $stall::text::json, $connections::int, $client::text,
  $login_refused_at::text::timestamptz
)
on conflict (worker) do update
set seen_at = excluded.seen_at, concurrency = excluded.concurrency, busy = excluded.busy, queues = excluded.queues, stall = excluded.stall,
  login_refused_at = excluded.login_refused_at
returning w.worker`,
)

// A function that starts a worker for each request would otherwise leave rows without a bound.
const MAX_STOPPED_REPLICAS = 1_000

// Moves the row to `stopped_workers`. Idempotent.
export const forgetWorker: Statement<{ worker: string; gone_before: string }, { worker: string }> =
  statement(
    'forget_worker',
    `
with own as (
  delete from millrace.workers w
  where w.worker = $worker::text
  returning w.*
),
surplus as materialized (
  select s.worker
  from millrace.stopped_workers s
  join own o on o.queues::text = s.queues::text and o.kinds::text = s.kinds::text
  order by s.stopped_at desc
  offset ${MAX_STOPPED_REPLICAS - 1}
),
old as materialized (
  select s.ctid as tid
  from millrace.stopped_workers s
  where (s.stopped_at < $gone_before::text::timestamptz or s.worker in (select worker from surplus))
    and s.worker <> $worker::text
  for update of s skip locked
),
removed as (
  delete from millrace.stopped_workers
  where ctid = any (array(select tid from old))
)
insert into millrace.stopped_workers as s (worker, started_at, stopped_at, concurrency, queues, kinds, stall)
select o.worker, o.started_at, $now::text::timestamptz, o.concurrency, o.queues, o.kinds, o.stall
from own o
on conflict (worker) do update set stopped_at = excluded.stopped_at
returning s.worker`,
  )

const addNote = (table: string): string => `
  update millrace.${table}
  set note = concat_ws('; ', $note::text, note)
  where ctid = any (array(
    select ctid
    from millrace.${table}
    where job_id = $id::text and run = $run::int and worker = $worker::text
      and recovered_by <> 'forced'
      and starts_with(note, $note::text) is not true
    for update skip locked
  ))`

// Recovery records a lost worker. Only that worker knows the cause, and adds it afterwards. Idempotent.
export const noteStall: Statement<
  { id: string; run: number; worker: string; note: string },
  never
> = statement(
  'note_stall',
  `
with entry as (${addNote('journal')}
)${addNote('finished')}`,
)

// Live workers whose release knows fewer migrations.
export const olderWorkers: Statement<
  { alive_after: string; schema_version: number },
  { worker: string }
> = statement(
  'older_workers',
  `
select worker
from ${LIVE_WORKERS} w
where coalesce(schema_version, 0) < $schema_version::int
order by worker`,
)

export interface FailedLoginRow {
  readonly worker: string
  readonly since: number
  /** How many jobs it holds. */
  readonly jobs: number
}

// Live workers whose logins fail: first those that hold jobs, then by the start of the failures.
export const failedLogins: Statement<{ alive_after: string; max_rows: number }, FailedLoginRow> =
  statement(
    'failed_logins',
    `
select w.worker, (extract(epoch from w.login_refused_at) * 1000)::float8 as since, coalesce(l.jobs, 0)::int4 as jobs
from ${LIVE_WORKERS} w
left join (
  select worker, count(*) as jobs from millrace.leases where lease_ends_at > $now::text::timestamptz group by worker
) l on l.worker = w.worker
where w.login_refused_at is not null
order by l.jobs is null, since, w.worker
limit $max_rows::int`,
  )

// How many connections the clients of the live workers may open. One without a budget counts as `$usual`, and as that plus one
// for each slot if all its handlers use run.transaction.
export const workerConnections: Statement<
  { alive_after: string; usual: number },
  { workers: number; needed: number; with_transactions: number }
> = statement(
  'worker_connections',
  `
select
  coalesce(sum(workers), 0)::int4 as workers,
  coalesce(sum(coalesce(connections, $usual::int)), 0)::float8 as needed,
  coalesce(sum(coalesce(connections, $usual::int + slots)), 0)::float8 as with_transactions
from (
  select count(*) as workers, max(connections) as connections, sum(concurrency) as slots
  from ${LIVE_WORKERS} w
  group by client
) clients`,
)
