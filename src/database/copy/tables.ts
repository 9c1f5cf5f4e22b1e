import type { Queryable, Row, Value } from '../database.ts'
import { quoted } from '../namespace.ts'
import type { Namespace } from '../namespace.ts'
import { createdTables } from '../migrate/migration-plan.ts'
import { releasedMigrations } from '../migration-files.ts'
import { expectedCatalogue, HISTORY } from '../verify/catalogue.ts'

/** A table of Millrace, as the system catalogue describes it. */
export interface Table {
  /** Without schema and prefix. */
  readonly name: string
  /** Qualified and quoted. */
  readonly identifier: string
  readonly isLogged: boolean
  readonly columns: readonly Column[]
  /** Those that are enabled. `mode` is the keyword of `enable … trigger`. */
  readonly triggers: readonly { readonly name: string; readonly mode: string }[]
}

interface Column {
  readonly name: string
  readonly type: string
}

/** The tables that exist, except the history. Only known names count, because the application may share the schema. */
export async function readTables(
  queryable: Queryable,
  { schema, prefix }: Namespace,
): Promise<readonly Table[]> {
  const names = JSON.stringify(tableNames().filter((name) => name !== HISTORY))
  const rows = await runSql(queryable, TABLES, [schema, prefix, names])
  return rows.map((row) => ({
    name: String(row['name']),
    identifier: `${quoted(schema)}.${quoted(prefix + String(row['name']))}`,
    isLogged: row['is_logged'] === true,
    columns: JSON.parse(String(row['columns'])),
    triggers: JSON.parse(String(row['triggers'])),
  }))
}

/** The qualified names of all tables outside the namespace. */
export async function readOtherTables(
  queryable: Queryable,
  { schema, prefix }: Namespace,
): Promise<readonly string[]> {
  const ours = [HISTORY, ...createdTables(await releasedMigrations())]
  const names = JSON.stringify(ours.map((name) => prefix + name))
  const rows = await runSql(queryable, OTHER_TABLES, [schema, names])
  return rows.map(({ name }) => String(name))
}

/** A copy builds its SQL from the catalogue, so that new tables and columns need no change here. */
export function runSql(
  queryable: Queryable,
  text: string,
  values: readonly Value[] = [],
): Promise<readonly Row[]> {
  return queryable.query({ name: 'copy_directory', text, values, isUnprepared: true })
}

function tableNames(): readonly string[] {
  return expectedCatalogue()
    .filter(({ what }) => what === 'table')
    .map(({ name }) => name)
}

const TABLES = `
select
  substr(c.relname::text, length($2::text) + 1) as name,
  c.relpersistence = 'p' as is_logged,
  to_json(array(
    select json_build_object('name', a.attname, 'type', format_type(a.atttypid, a.atttypmod))
    from pg_attribute a
    where a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped and a.attgenerated = ''
    order by a.attnum
  ))::text as columns,
  to_json(array(
    select json_build_object('name', t.tgname, 'mode', case t.tgenabled when 'A' then 'always' when 'R' then 'replica' else '' end)
    from pg_trigger t
    where t.tgrelid = c.oid and not t.tgisinternal and t.tgenabled <> 'D'
  ))::text as triggers
from pg_class c
join pg_namespace n on n.oid = c.relnamespace
where n.nspname = $1::text and c.relkind = 'r'
  and c.relname::text in (select $2::text || json_array_elements_text($3::text::json))
order by c.relname`

const OTHER_TABLES = `
select format('%I.%I', schemaname, tablename) as name
from pg_tables
where schemaname !~ '^pg_|^information_schema$'
  and not (schemaname = $1::text and tablename::text in (select json_array_elements_text($2::text::json)))
order by schemaname, tablename`
