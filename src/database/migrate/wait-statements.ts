import { sqlInteger } from '../../core/job-options.ts'
import { NOW, statement } from '../statement.ts'
import type { Statement } from '../statement.ts'

export interface LeaseLeftRow {
  readonly what: string
  readonly name: string
  readonly left_ms: number
}

// The lease that would end first if all statements stalled from now on. It reads only columns of migration 5.
//
// Locks and consumers count, because their renewals may share a connection with those of jobs. A lock with less than half
// of its time left is not being renewed.
//
// A claim that waits has already fixed the end of its leases, and a worker does not start a run in the last quarter of
// one. So the next jobs of each queue count too, and the newest jobs stand in for those that are about to be enqueued.
export const firstLeaseEnd: Statement<{ now: string }, LeaseLeftRow> = statement(
  'first_lease_end',
  `
with recursive queue_priority as (
  (select queue, priority from millrace.ready order by queue, priority limit 1)
  union all
  select following.*
  from queue_priority q, lateral (
    select r.queue, r.priority
    from millrace.ready r
    where (r.queue, r.priority) > (q.queue, q.priority)
    order by r.queue, r.priority
    limit 1
  ) following
),
lease (what, name, left_ms) as (
  select 'kind', kind, extract(epoch from lease_ends_at - ${NOW}) * 1000
  from millrace.leases
  union all
  select 'consumer', consumer, extract(epoch from lease_ends_at - ${NOW}) * 1000
  from millrace.consumers
  union all
  select 'lock', name, greatest(extract(epoch from expires_at - ${NOW}) * 1000, ttl_ms / 2)
  from millrace.locks
  where holder is not null and expires_at > $now::text::timestamptz
  union all
  select 'kind', job.kind, job.lease_ms * 0.75
  from (select * from queue_priority limit 500) q, lateral (
    select r.kind, r.lease_ms
    from millrace.ready r
    where r.queue = q.queue and r.priority = q.priority and r.due_at < $now::text::timestamptz + interval '20 seconds'
    order by r.due_at
    limit 50
  ) job
  union all
  select 'kind', kind, ${sqlInteger('leaseMs', 'job')}::float8 * 0.75
  from (select kind, options, created_at from millrace.jobs order by id desc limit 1000) job
  where created_at > ${NOW} - interval '20 seconds'
)
select what, name, left_ms::float8 as left_ms
from lease
where left_ms > 0
order by left_ms
limit 1`,
)

export interface BlockerRow {
  readonly transaction: string
  readonly relation: string | null
  readonly pid: number | null
  readonly role: string | null
  readonly application: string | null
  readonly state: string | null
  readonly age_ms: number | null
}

const SESSION_COLUMNS = `
  l.virtualtransaction as transaction, l.pid, a.usename::text as role, nullif(a.application_name, '') as application, a.state,
  (extract(epoch from ${NOW} - a.xact_start) * 1000)::float8 as age_ms`

// The transactions that hold a conflicting lock on one relation or, without a name, on any of the namespace.
export const lockHolders: Statement<
  { now: string; schema: string; prefix: string; name: string | null; compatible: string },
  BlockerRow
> = statement(
  'lock_holders',
  `
select distinct on (a.xact_start, l.virtualtransaction) ${SESSION_COLUMNS}, c.relname::text as relation
from pg_catalog.pg_locks l
join pg_catalog.pg_database d on d.oid = l.database and d.datname = current_database()
join pg_catalog.pg_class c on c.oid = l.relation and c.relkind <> 'i'
join pg_catalog.pg_namespace n on n.oid = c.relnamespace and n.nspname = $schema::text
left join pg_catalog.pg_stat_activity a on a.pid = l.pid
where l.locktype = 'relation' and l.granted and l.pid is distinct from pg_backend_pid()
  and l.mode <> all (string_to_array($compatible::text, ','))
  and coalesce(c.relname = $prefix::text || $name::text, starts_with(c.relname, $prefix::text))
order by a.xact_start, l.virtualtransaction`,
)

// CREATE INDEX CONCURRENTLY waits for all older snapshots in the database, whichever tables they read.
export const snapshotHolders: Statement<{ now: string }, BlockerRow> = statement(
  'snapshot_holders',
  `
select ${SESSION_COLUMNS}, null::text as relation
from pg_catalog.pg_stat_activity a
join pg_catalog.pg_locks l on l.pid = a.pid and l.virtualxid = l.virtualtransaction
where a.datname = current_database() and a.pid <> pg_backend_pid() and a.usename is not null
  and coalesce(a.backend_xmin, a.backend_xid) is not null
  and coalesce(a.xact_start < ${NOW} - interval '1 second', true)
order by a.xact_start`,
)
