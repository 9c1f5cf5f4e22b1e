import { CITUS_TRANSACTION } from '../../database/citus/cluster-check.ts'
import { HAS_CITUS } from '../../database/citus/migration-sql.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

/** The server, its settings, and what this role may see. */
export interface ServerRow {
  readonly version: string
  readonly version_number: number
  readonly is_standby: boolean
  readonly is_read_only: boolean
  readonly has_citus: boolean
  readonly fsync: string
  readonly synchronous_commit: string
  readonly synchronous_standby_names: string
  readonly autovacuum: string
  readonly track_counts: string
  readonly max_wal_size: string
  readonly max_wal_mb: number
  readonly shared_buffers: string
  /** Null before PostgreSQL 17. */
  readonly huge_pages: string | null
  readonly role: string
  readonly database: string
  /** Whether the role sees the sessions of others, as with pg_monitor. */
  readonly sees_sessions: boolean
  /** The share of the notification queue that is full, from 0 to 1. */
  readonly notifications: number
}

export const serverFacts: Statement<Record<string, never>, ServerRow> = statement(
  'server_facts',
  `
select
  current_setting('server_version') as version,
  current_setting('server_version_num')::int4 as version_number,
  pg_is_in_recovery() as is_standby,
  current_setting('transaction_read_only') = 'on' as is_read_only,
  ${HAS_CITUS} as has_citus,
  current_setting('fsync') as fsync,
  current_setting('synchronous_commit') as synchronous_commit,
  current_setting('synchronous_standby_names') as synchronous_standby_names,
  current_setting('autovacuum') as autovacuum,
  current_setting('track_counts') as track_counts,
  current_setting('max_wal_size') as max_wal_size,
  (pg_size_bytes(current_setting('max_wal_size')) / 1048576)::int4 as max_wal_mb,
  current_setting('shared_buffers') as shared_buffers,
  current_setting('huge_pages_status', true) as huge_pages,
  current_user::text as role,
  current_database()::text as database,
  pg_has_role(current_user, 'pg_read_all_stats', 'usage') as sees_sessions,
  pg_notification_queue_usage() as notifications`,
)

export interface ConnectionsRow {
  readonly server_limit: number
  readonly server_used: number
  /** -1: no limit. */
  readonly role_limit: number
  readonly role_used: number
  readonly database_limit: number
  readonly database_used: number
  /** Connections of Millrace, of any process. */
  readonly own: number
}

// Every role sees who is connected to which database, whatever else is hidden from it. Processes of the server itself
// have no role or no database.
export const connectionCounts: Statement<Record<string, never>, ConnectionsRow> = statement(
  'connection_counts',
  `
select
  (
    current_setting('max_connections')::int4 - current_setting('superuser_reserved_connections')::int4
    - coalesce(current_setting('reserved_connections', true)::int4, 0)
  ) as server_limit,
  count(*)::int4 as server_used,
  (select r.rolconnlimit from pg_roles r where r.rolname = current_user) as role_limit,
  count(*) filter (where a.usename = current_user)::int4 as role_used,
  (select d.datconnlimit from pg_database d where d.datname = current_database()) as database_limit,
  count(*) filter (where a.datname = current_database())::int4 as database_used,
  count(*) filter (where a.application_name like 'millrace %')::int4 as own
from pg_stat_activity a
where a.usesysid is not null and a.datid is not null`,
)

export interface SnapshotRow {
  readonly what: 'session' | 'slot' | 'prepared'
  /** The process id, the name of the slot, or the id of the prepared transaction. */
  readonly name: string
  readonly application: string
  readonly role: string
  readonly state: string
  /** In milliseconds. Null if the server does not report it. */
  readonly age: number | null
  /** How many transactions have started since. */
  readonly transactions: number
}

// Snapshots of other databases do not matter here. Those of standbys belong to no database and count for all.
export const oldSnapshots: Statement<Record<string, never>, SnapshotRow> = statement(
  'old_snapshots',
  `
select s.what, s.name, s.application, s.role, s.state, s.age, s.transactions
from (
  select
    'session' as what, a.pid::text as name, coalesce(a.application_name, '') as application,
    coalesce(a.usename::text, '') as role, coalesce(a.state, '') as state,
    (extract(epoch from clock_timestamp() - a.xact_start) * 1000)::float8 as age,
    greatest(age(a.backend_xmin), age(a.backend_xid))::float8 as transactions
  from pg_stat_activity a
  where coalesce(a.backend_xmin, a.backend_xid) is not null
    and a.pid <> pg_backend_pid()
    and a.backend_type <> 'autovacuum worker'
    and (a.datname is null or a.datname = current_database())
  union all
  select
    'slot', s.slot_name::text, '', '', case when s.active then 'active' else 'not in use' end, null::float8,
    age(s.xmin)::float8
  from pg_replication_slots s
  where s.xmin is not null
  union all
  select
    'prepared', p.gid, '', p.owner::text, 'prepared',
    (extract(epoch from clock_timestamp() - p.prepared) * 1000)::float8, age(p.transaction)::float8
  from pg_prepared_xacts p
  where p.database = current_database() and p.gid !~ '${CITUS_TRANSACTION}'
) s
order by s.transactions desc
limit 20`,
)

export interface SlotRow {
  readonly name: string
  readonly kept: number
}

/** Replication slots that are not in use, with the bytes of WAL that the server retains for them. */
export const idleSlots: Statement<Record<string, never>, SlotRow> = statement(
  'idle_slots',
  `
select s.slot_name::text as name, pg_wal_lsn_diff(pg_current_wal_lsn(), s.restart_lsn)::float8 as kept
from pg_replication_slots s
where not s.active and s.restart_lsn is not null
order by 2 desc
limit 20`,
)

// The lock of NOTIFY is a lock on database 0. A transaction that notifies holds it during its commit.
const IS_NOTIFY_LOCK = `l.locktype = 'object' and l.classid = 'pg_database'::regclass and l.objid = 0`

/** Commits in this database that wait for the lock of NOTIFY. The sleep separates samples. */
export const waitingCommits: Statement<Record<string, never>, { waiting: number }> = statement(
  'waiting_commits',
  `
select (
  select count(*)::int4
  from pg_locks l
  join pg_stat_activity a on a.pid = l.pid
  where ${IS_NOTIFY_LOCK} and not l.granted
    and a.datname = current_database()
) as waiting
from pg_sleep(0.01)`,
)

export interface BlockingSessionRow {
  /** 0 for a prepared transaction. */
  readonly pid: number
  readonly application: string | null
  readonly role: string | null
  readonly state: string | null
  /** The age of its transaction in milliseconds. If the role may not see that, the longest wait for it. */
  readonly age: number
  readonly waiting: number
}

// `waits` has the sessions that wait for a lock. Unlike wait events, every role can read them in pg_locks. The limit is
// there because each call of pg_blocking_pids briefly stops the lock manager.
// `chains` follows each connection of Millrace to a session that does not wait itself: a migration often waits for a reader.
export const blockingSessions: Statement<Record<string, never>, BlockingSessionRow> = statement(
  'blocking_sessions',
  `
with recursive waits as materialized (
  select w.*, pg_blocking_pids(w.pid) as blockers
  from (
    select l.pid, l.waitstart, a.application_name ~ '^millrace (?!doctor|migrate)' as is_own
    from pg_locks l
    join pg_stat_activity a on a.pid = l.pid
    where not l.granted and a.datname = current_database()
    order by l.waitstart
    limit 200
  ) w
),
chains as (
  select w.pid as waiter, w.waitstart, w.pid from waits w where w.is_own
  union
  select c.waiter, c.waitstart, unnest(w.blockers) from chains c join waits w on w.pid = c.pid
)
select
  c.pid, nullif(a.application_name, '') as application, a.usename::text as role, a.state,
  coalesce(extract(epoch from clock_timestamp() - least(a.xact_start, min(c.waitstart))) * 1000, 0)::float8 as age,
  count(*)::int4 as waiting
from chains c
left join pg_stat_activity a on a.pid = c.pid
where c.pid not in (select pid from waits)
group by c.pid, a.application_name, a.usename, a.state, a.xact_start
order by waiting desc, age desc
limit 20`,
)

/** Both are JSON arrays, or null if they would be empty. */
export interface StandbyWaitsRow {
  /** The names of the standbys that can confirm commits. */
  readonly connected: string | null
  readonly commits: string | null
}

// Every role sees the names of the standbys and all locks, but wait events only for its own sessions. A hidden session counts
// while it holds the lock of NOTIFY. A commit in another database counts if it holds that lock, or if ours would wait too.
export const standbyWaits: Statement<{ delay_ms: number }, StandbyWaitsRow> = statement(
  'standby_waits',
  `
select
  (
    select json_agg(r.application_name)::text from pg_stat_replication r where r.state is null or r.state in ('streaming', 'stopping')
  ) as connected,
  (
    select json_agg(c)::text
    from (
      select concat_ws(' ', a.pid, a.backend_xid, a.query_start) as id, extract(epoch from clock_timestamp() - a.query_start) * 1000 as age
      from pg_stat_activity a
      where case
        when a.pid in (select l.pid from pg_locks l where ${IS_NOTIFY_LOCK} and l.granted) then a.wait_event = 'SyncRep' or a.state is null
        else a.wait_event = 'SyncRep' and (a.datname = current_database() or current_setting('synchronous_commit') not in ('off', 'local'))
      end
      order by a.query_start nulls first
      limit 20
    ) c
  ) as commits
from pg_sleep($delay_ms::int / 1000.0)`,
)
