import { HAS_CITUS, KEEP_LOCAL } from '../citus/migration-sql.ts'
import { statement } from '../statement.ts'
import type { Statement } from '../statement.ts'

// Waits for other processes that migrate this namespace. The lock ends with the transaction, so a
// killed process leaves none, and poolers that share connections between transactions are no
// problem. A row lock would not do: an empty database has no row.
export const lockMigrations: Statement<{ key: string }, { locked: string }> = statement(
  'lock_migrations',
  `select pg_advisory_xact_lock($key::bigint)::text as locked`,
)

// Limits waits for the current transaction. If another transaction holds a table, the migration
// must not make every worker queue behind it.
export const limitMigration: Statement<{ lock_timeout: string }, { limits: string }> = statement(
  'limit_migration',
  `
select set_config('lock_timeout', $lock_timeout::text, true)
  || set_config('statement_timeout', '0', true)
  || ${KEEP_LOCAL} as limits
`,
)

// Only one process builds indexes. It takes the lock in the transaction that finds them missing.
// The lock belongs to the session, so it lasts until the indexes are built or the connection ends.
export const lockIndexes: Statement<{ key: string }, { is_locked: boolean }> = statement(
  'lock_indexes',
  `select pg_try_advisory_lock($key::bigint) as is_locked`,
)

// The same lock behind a pooler, which would keep a session's lock on a connection that others use next.
export const lockIndexesInTransaction: Statement<{ key: string }, { is_locked: boolean }> =
  statement(
    'lock_indexes_in_transaction',
    `select pg_try_advisory_xact_lock($key::bigint) as is_locked`,
  )

export const unlockIndexes: Statement<{ key: string }, { is_unlocked: boolean }> = statement(
  'unlock_indexes',
  `select pg_advisory_unlock($key::bigint) as is_unlocked`,
)

export interface IndexState {
  readonly name: string
  readonly is_there: boolean
  readonly is_valid: boolean
  /** Its table has more than 32 MB. Reading those takes a good part of a second. */
  readonly is_large: boolean
}

export const indexStates: Statement<
  { schema: string; prefix: string; indexes: string },
  IndexState
> = statement(
  'index_states',
  `
select
  requested.name,
  i.indexrelid is not null as is_there,
  coalesce(i.indisvalid, false) as is_valid,
  pg_relation_size(t.oid) > 33554432 as is_large
from json_to_recordset($indexes::text::json) requested(name text, "table" text)
join pg_catalog.pg_namespace n on n.nspname = $schema::text
join pg_catalog.pg_class t on t.relnamespace = n.oid and t.relname = $prefix::text || requested."table"
left join pg_catalog.pg_class c on c.relnamespace = n.oid and c.relname = $prefix::text || requested.name
left join pg_catalog.pg_index i on i.indexrelid = c.oid
`,
)

/** A cheap condition on `pg_proc`: the body seems to name a schema, but never its own. */
export const IS_SUSPECT_BODY = `strpos(prosrc, '{{schema}}.') = 0 and prosrc like any (array['%"."%', '%".U&"%'])`

// Describes the objects with the given names, as text that is the same on every server version and
// in every namespace. It reads only the system catalogue, which every role may read, so it also
// works if the schema is missing or the role may not use it.
//
// - `namespace` finds the schema, and `requested` adds the prefix to each name.
// - `object` finds those names in `pg_class`, and `routine` in `pg_proc`. `relation` keeps the tables and views.
// - Each branch of the union returns one type of fact, named in `what`. `restricted` means that row security may hide rows.
//
// It usually runs on a new connection, where planning joins of the catalogue costs as much as
// running them. Subqueries and `offset 0` leave the planner no joins to estimate. The opaque limit,
// PostgreSQL's maximum of columns, keeps the cost below that of JIT beside many wide tables.
export const liveCatalogue: Statement<
  { schema: string; prefix: string; names: string },
  { what: string; name: string; definition: string; readable: boolean }
> = statement(
  'live_catalogue',
  `
with namespace as (
  select n.oid
  from pg_catalog.pg_namespace n
  where n.nspname = $schema::text::name
),
requested as (
  select name, ($prefix::text || name)::name as full_name
  from json_array_elements_text($names::text::json) name
),
object as (
  select c.*, requested.name
  from requested, lateral (
    select c.oid, c.relname, c.relkind
    from pg_catalog.pg_class c
    where c.relname = requested.full_name and c.relnamespace = (select oid from namespace)
    offset 0
  ) c
),
routine as (
  select requested.name, p.*
  from requested, lateral (
    select pg_get_function_identity_arguments(oid) || ' returns ' || format_type(prorettype, null) as signature, prosrc
    from pg_catalog.pg_proc
    where proname = requested.full_name and pronamespace = (select oid from namespace)
    offset 0
  ) p
),
relation as (
  select * from object where relkind in ('r', 'p', 'v')
)
select
  'encoding' as what,
  current_setting('server_encoding') as name,
  current_database()::text as definition,
  true as readable
union all
select
  'schema',
  current_user::text,
  '',
  has_schema_privilege(namespace.oid, 'usage')
from namespace
union all
select
  case relation.relkind when 'v' then 'view' else 'table' end,
  relation.name,
  '',
  has_table_privilege(relation.oid, 'select')
from relation
union all
select 'citus', '', '', true
where ${HAS_CITUS}
union all
select 'sequence', name, '', has_sequence_privilege(oid, 'select')
from object
where relkind = 'S'
union all
select 'restricted', name, '', true
from relation
where row_security_active(oid) and not exists (
  select from pg_catalog.pg_policy p
  where p.polrelid = relation.oid and p.polpermissive and p.polcmd = '*' and pg_get_expr(p.polqual, p.polrelid) = 'true'
    and exists (select from unnest(p.polroles) role where case role when 0 then true else pg_has_role(role, 'usage') end)
)
union all
select
  'column',
  concat(relation.name, '.', a.attname),
  concat(
    format_type(a.atttypid, a.atttypmod),
    case
      when a.attcollation <> 0::oid
        and a.attcollation <> (select t.typcollation from pg_catalog.pg_type t where t.oid = a.atttypid)
      then (select format(' collate %I', l.collname) from pg_catalog.pg_collation l where l.oid = a.attcollation)
    end,
    case a.attidentity when 'a' then ' generated always as identity' when 'd' then ' generated by default as identity' end,
    case when a.atthasdef then (
      select format(
        case a.attgenerated when '' then ' default %s' else ' generated always as (%s) stored' end,
        pg_get_expr(d.adbin, d.adrelid)
      )
      from pg_catalog.pg_attrdef d
      where d.adrelid = relation.oid and d.adnum = a.attnum
    ) end,
    case when a.attnotnull then ' not null' end
  ),
  true
from relation, lateral (
  select attname, attnum, atttypid, atttypmod, attcollation, attidentity, attgenerated, atthasdef, attnotnull
  from pg_catalog.pg_attribute
  where attrelid = relation.oid and attnum > 0::int2 and not attisdropped
  limit (select 1600)
) a
union all
select
  'index',
  substr(i.name, length($prefix::text) + 1),
  case when i.indisprimary then 'primary key' when i.indisunique then 'unique index' else 'index' end
    || ' on ' || relation.name || ' using '
    || regexp_replace(
      substr(
        pg_get_indexdef(i.indexrelid),
        length(format(
          case when i.indisunique then 'CREATE UNIQUE INDEX %I ON %I.%I USING ' else 'CREATE INDEX %I ON %I.%I USING ' end,
          i.name, $schema::text, relation.relname
        )) + 1
      ),
      ' WITH [(][^()]*[)]',
      ''
    )
    || case when i.indisvalid then '' else ' invalid' end,
  true
from relation, lateral (
  select indexrelid, indisprimary, indisunique, indisvalid,
    (select c.relname::text from pg_catalog.pg_class c where c.oid = indexrelid) as name
  from pg_catalog.pg_index
  where indrelid = relation.oid
  offset 0
) i
union all
select 'function', name, signature, true from routine
union all
select 'body', concat_ws(' ', 'function', name, signature), prosrc, true from routine where ${IS_SUSPECT_BODY}
`,
)

export const migrationHistory: Statement<Record<string, never>, HistoryRow> = statement(
  'migration_history',
  `
select
  id,
  name,
  checksum,
  compatible_from,
  (extract(epoch from applied_at) * 1000)::float8 as applied_at,
  release
from millrace.migrations
order by id
`,
)

export interface HistoryRow {
  readonly id: number
  readonly name: string
  readonly checksum: string
  readonly compatible_from: number
  /** Milliseconds since the Unix epoch. */
  readonly applied_at: number
  readonly release: string | null
}

export const recordMigration: Statement<
  { rows: string; now: string; release: string | null },
  never
> = statement(
  'record_migration',
  `
insert into millrace.migrations (id, name, checksum, compatible_from, applied_at, release)
select id, name, checksum, "compatibleFrom", $now::timestamptz, $release::text
from json_to_recordset($rows::text::json) m(id integer, name text, checksum text, "compatibleFrom" integer)
`,
)

// The tables of a new embedded database were created when this package was built.
export const dateMigrations: Statement<{ now: string; release: string }, never> = statement(
  'date_migrations',
  `
update millrace.migrations
set applied_at = $now::timestamptz, release = $release::text
`,
)
