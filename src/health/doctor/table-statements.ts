import { sqlQueueOf } from '../../core/stored-queue.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { FINISHED_OID, LIST_INDEX_OF } from '../../jobs/inspect/list/index-statements.ts'
import type { ListIndex } from '../../jobs/inspect/list/index-statements.ts'

export interface DeadRowsRow {
  readonly name: string
  readonly live: number
  readonly dead: number
  readonly vacuumed_at: number | null
  readonly is_vacuumed: boolean
}

/** How many dead rows some tables have. The numbers are the server's estimates. */
export const deadRows: Statement<{ schema: string; tables: string }, DeadRowsRow> = statement(
  'dead_rows',
  `
select
  s.relid::regclass::text as name, s.n_live_tup::float8 as live, s.n_dead_tup::float8 as dead,
  (extract(epoch from greatest(s.last_vacuum, s.last_autovacuum)) * 1000)::float8 as vacuumed_at,
  not coalesce('autovacuum_enabled=false' = any (c.reloptions) or 'autovacuum_enabled=off' = any (c.reloptions), false)
    as is_vacuumed
from json_array_elements_text($tables::text::json) t (name)
join pg_stat_user_tables s on s.schemaname = $schema::text and s.relname = t.name
join pg_class c on c.oid = s.relid
order by s.n_dead_tup desc, 1`,
)

/** The tables that the role may read but not write. */
export const missingRights: Statement<{ schema: string; tables: string }, { name: string }> =
  statement(
    'missing_rights',
    `
select c.relname::text as name
from json_array_elements_text($tables::text::json) t (name)
join pg_namespace n on n.nspname = $schema::text
join pg_class c on c.relnamespace = n.oid and c.relname = t.name
where not (
  has_table_privilege(c.oid, 'insert') and has_table_privilege(c.oid, 'update') and has_table_privilege(c.oid, 'delete')
)
order by 1`,
  )

/** The tables with row-level security that does not apply to this role. */
export const bypassedPolicies: Statement<{ schema: string; tables: string }, { name: string }> =
  statement(
    'bypassed_policies',
    `
select c.relname::text as name
from json_array_elements_text($tables::text::json) t (name)
join pg_namespace n on n.nspname = $schema::text
join pg_class c on c.relnamespace = n.oid and c.relname = t.name
where c.relrowsecurity and not row_security_active(c.oid)
order by 1`,
  )

export interface ExpiredLeasesRow {
  readonly leases: number
  readonly since: number | null
}

export const expiredLeases: Statement<{ before: string; most: number }, ExpiredLeasesRow> =
  statement(
    'expired_leases',
    `
select count(*)::int4 as leases, (extract(epoch from min(l.lease_ends_at)) * 1000)::float8 as since
from (
  select l.lease_ends_at
  from millrace.leases l
  where l.lease_ends_at < $before::text::timestamptz
  order by l.lease_ends_at
  limit $most::int
) l`,
  )

/** The newest time that a client has written, and the server's own. */
export const writtenTimes: Statement<
  Record<string, never>,
  { written_at: number | null; server_at: number }
> = statement(
  'written_times',
  `
select
  (extract(epoch from greatest(
    (select max(w.seen_at) from millrace.workers w),
    (select max(r.at) from millrace.rollups r)
  )) * 1000)::float8 as written_at,
  (extract(epoch from clock_timestamp()) * 1000)::float8 as server_at`,
)

export interface FinishedIndexRow {
  readonly name: string
  readonly list_index: ListIndex | null
  readonly is_valid: boolean
  readonly is_building: boolean
  /** The server's estimate for the table. */
  readonly jobs: number
}

/** The indexes of `finished`. The server hides which table another role is indexing, but not its locks. */
export const finishedIndexes: Statement<Record<string, never>, FinishedIndexRow> = statement(
  'finished_indexes',
  `
select
  c.relname::text as name, ${LIST_INDEX_OF} as list_index, i.indisvalid as is_valid,
  not i.indisvalid and exists (
    select
    from pg_stat_progress_create_index p
    join pg_locks l on l.pid = p.pid
    where p.datname = current_database() and l.relation = i.indrelid
  ) as is_building,
  f.reltuples::float8 as jobs
from pg_index i
join pg_class c on c.oid = i.indexrelid
join pg_class f on f.oid = i.indrelid
where i.indrelid = ${FINISHED_OID}
order by 1`,
)

export interface ScheduledKindRow {
  readonly queue: string
  readonly kind: string
  readonly schedules: number
  /** One of them. */
  readonly schedule: string
  readonly has_more: boolean
}

/** The queues and kinds of the active schedules that fire next. */
export const scheduledKinds: Statement<{ max_rows: number }, ScheduledKindRow> = statement(
  'scheduled_kinds',
  `
select
  ${sqlQueueOf('s.queue')} as queue, s.kind, count(*)::int4 as schedules, min(s.schedule) as schedule,
  sum(count(*)) over () = $max_rows::int as has_more
from (
  select s.schedule, s.queue, s.kind
  from millrace.schedules s
  where s.paused_at is null and s.next_fire_at is not null
  order by s.next_fire_at
  limit $max_rows::int
) s
group by 1, 2
order by 2, 1`,
)
