import type { Client } from 'pg'

/** How many jobs of each sort there are. */
export interface JobSizes {
  /** Jobs of a week, with 29 common kinds and a rare one. */
  readonly ended: number
  /** Dead jobs among them, with one of three errors. */
  readonly dead: number
  /** Due jobs, all of one kind and queue, for up to two hours. */
  readonly due: number
}

/** Names that the generated jobs have, for searches. */
export const FILLED = {
  queue: 'reports',
  kind: 'build-report',
  rareKind: 'close-year',
  commonKind: 'kind-1',
  schedule: 'every-minute',
  worker: 'app-1:4121:filled',
  outbox: 'webhooks',
  stream: 'orders',
  /** Each due job has its own number. */
  dedupKey: 'customer-4000',
} as const

const CHUNK = 250_000
const RETRYING = 350
const SCHEDULED = 1_200
const RUNNING = 48

/**
 * Writes jobs straight into the tables of an empty database, in the order of time. Every third dead
 * job has the same error. A journal has the failed runs, and twice as many pauses.
 */
export async function fillJobs(
  sql: Client,
  { ended, dead, due }: JobSizes,
  log: (line: string) => void,
): Promise<void> {
  await sql.query(MAKE_ID)
  const stepUs = Math.floor((7 * 86_400_000_000) / ended)
  for (let from = 1; from <= ended; from += CHUNK) {
    const to = Math.min(ended, from + CHUNK - 1)
    await sql.query(endedJobs({ from, to, ended, stepUs, deadEvery: Math.floor(ended / dead) }))
    log(`${to} of ${ended} jobs ended`)
  }
  await sql.query(pendingJobs({ ...DUE, count: due }))
  await sql.query(pendingJobs({ ...LATER, count: SCHEDULED }))
  await sql.query(pendingJobs({ ...AFTER_FAILURE, count: RETRYING }))
  await sql.query(runningJobs(RUNNING))
}

// A ULID: the time in milliseconds, and a number in place of the random part.
const MAKE_ID = `
create function pg_temp.id_at(at timestamptz, i bigint) returns text language sql immutable as $$
  select ${Array.from({ length: 10 }, (_each, digit) => digitOf(45 - 5 * digit)).join(' || ')} || lpad(i::text, 16, '0')
  from (select floor(extract(epoch from at) * 1000)::bigint as ms offset 0) t
$$`

function digitOf(shift: number): string {
  return `substr('0123456789ABCDEFGHJKMNPQRSTVWXYZ', (((ms >> ${shift}) & 31) + 1)::int, 1)`
}

const NOW = `date_trunc('milliseconds', now())`

interface EndedRows {
  readonly from: number
  readonly to: number
  readonly ended: number
  readonly stepUs: number
  readonly deadEvery: number
}

const endedJobs = ({ from, to, ended, stepUs, deadEvery }: EndedRows): string => `
with numbered as materialized (
  select
    i, pg_temp.id_at(at, i) as id, at, i % ${deadEvery} = 0 as is_dead,
    case when i % 10000 = 1 then '${FILLED.rareKind}' else 'kind-' || abs(hashint8(i) % 29) end as kind,
    'queue-' || abs(hashint8(i) % 29) % 10 as queue,
    case when i % 10 = 0 then 'customer-' || i % 100000 end as dedup_key,
    case when i % 500 = 0 then '${FILLED.schedule}' end as schedule
  from (
    select i, date_trunc('milliseconds', ${NOW} - (${ended} - i) * ${stepUs} * interval '1 microsecond') as at
    from generate_series(${from}::bigint, ${to}) i
    offset 0
  ) n
),
bodies as (
  insert into jobs (id, kind, queue, payload, priority, created_at, dedup_key, schedule, boundary)
  select
    id, kind, queue, json_build_object('order', 'ord_' || i, 'customer', i % 100000, 'amount', i % 997, 'currency', 'EUR'),
    5, at, dedup_key, schedule, case when schedule is not null then at end
  from numbered
),
places as (
  insert into finished (
    job_id, state, kind, queue, finished_at, started_at, prune_at, run, failures, reason, worker, result, error
  )
  select
    id, case when is_dead then 'dead' else 'completed' end, kind, queue,
    at + interval '2 seconds', at + interval '1 second', at + interval '30 days',
    case when is_dead then 4 else 1 end, case when is_dead then 4 else 0 end,
    case when is_dead then 'failed' end, '${FILLED.worker}',
    case when not is_dead then json_build_object('ok', true) end,
    case when is_dead then ${errorOf('i', `i / ${deadEvery}`)} end
  from numbered
)
insert into journal (job_id, at, started_at, due_at, run, failures, outcome, worker, error)
select id, at + interval '1 second', at, at + interval '1 second', run, failures, outcome, '${FILLED.worker}', error
from (
  select id, i, at, run, run as failures, 'retried' as outcome, ${errorOf('i', `i / ${deadEvery}`)} as error
  from numbered
  cross join generate_series(1, 3) run
  where is_dead
  union all
  select id, i, at, 1, 1, 'retried', ${errorOf('i', 'i')}
  from numbered
  where i % 100 = 1
  union all
  select id, i, at, 1, 0, 'paused', null
  from numbered
  where i % 25 = 2
) entries
order by i, run`

/** The number in the message differs from job to job, so that failures have to be grouped. */
function errorOf(number: string, which: string): string {
  const name = `(array['HttpError', 'TimeoutError', 'TypeError'])[(${which}) % 3 + 1]`
  const message = `(array['order ', 'no answer to request ', 'no price for item '])[(${which}) % 3 + 1] || ${number}`
  return `json_build_object(
      'name', ${name}, 'message', ${message}, 'code', null,
      'stack', ${name} || ': ' || ${message} || E'${STACK}', 'truncated', false
    )`
}

const STACK = Array.from(
  { length: 8 },
  (_each, line) => `\\n    at step${line} (/app/jobs/shop/orders/step-${line}.js:${80 + line}:11)`,
).join('')

interface PendingRows {
  /** The first number; no two jobs have the same. */
  readonly first: string
  readonly kind: string
  readonly queue: string
  /** How long ago the jobs were enqueued, one after another. */
  readonly since: string
  readonly dueAt: string
  readonly reason: 'retry' | null
  readonly hasKey: boolean
}

const DUE: PendingRows = {
  first: '1000000000',
  kind: FILLED.kind,
  queue: FILLED.queue,
  since: '2 hours',
  dueAt: 'at',
  reason: null,
  hasKey: true,
}

const LATER: PendingRows = {
  ...DUE,
  first: '2000000000',
  kind: FILLED.commonKind,
  queue: 'queue-1',
  dueAt: `at + interval '1 day'`,
  hasKey: false,
}

const AFTER_FAILURE: PendingRows = {
  ...LATER,
  first: '3000000000',
  since: '10 minutes',
  dueAt: `at + interval '1 hour'`,
  reason: 'retry',
}

const pendingJobs = (rows: PendingRows & { readonly count: number }): string => `
with numbered as materialized (
  select i, pg_temp.id_at(at, ${rows.first} + i) as id, at, ${rows.hasKey ? `'customer-' || i` : 'null'} as dedup_key
  from (
    select i, date_trunc('milliseconds', ${NOW} - interval '${rows.since}' * (1 - i::float8 / ${rows.count + 1})) as at
    from generate_series(1, ${rows.count}) i
    offset 0
  ) n
),
bodies as (
  insert into jobs (id, kind, queue, payload, priority, created_at, dedup_key)
  select id, '${rows.kind}', '${rows.queue}', json_build_object('number', i), 5, at, dedup_key
  from numbered
),
failed as (
  insert into journal (job_id, at, started_at, due_at, run, failures, outcome, worker, error)
  select id, at, at, ${rows.dueAt}, 1, 1, 'retried', '${FILLED.worker}', ${errorOf('i', 'i')}
  from numbered
  where ${rows.reason !== null}
  order by i
)
insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority, reason, dedup_key)
select
  id, '${rows.queue}', '${rows.kind}', ${rows.dueAt}, 60000,
  ${rows.reason === null ? '0, 0, 5, null' : `1, 1, 5, '${rows.reason}'`}, dedup_key
from numbered`

const runningJobs = (count: number): string => `
with numbered as materialized (
  select i, pg_temp.id_at(${NOW}, 4000000000 + i) as id
  from generate_series(1, ${count}) i
),
bodies as (
  insert into jobs (id, kind, queue, payload, priority, created_at)
  select id, '${FILLED.commonKind}', 'queue-1', json_build_object('number', i), 5, ${NOW}
  from numbered
)
insert into leases (job_id, worker, queue, kind, started_at, lease_ends_at, due_at, lease_ms, run, failures, priority)
select
  id, '${FILLED.worker}', 'queue-1', '${FILLED.commonKind}', ${NOW}, ${NOW} + interval '1 day', ${NOW}, 86400000, 1, 0, 5
from numbered`
