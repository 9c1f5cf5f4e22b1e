/** Runs a query without values and returns its rows; every column of the queries here is text. */
export type RunQuery = (text: string) => Promise<readonly Readonly<Record<string, unknown>>[]>

const PUBLIC_FUNCTIONS = [
  'add_job',
  'send_signal',
  'cancel_job',
  'enqueue',
  'repair_hooks',
  'repair_outbox',
]

interface SchemaPages {
  /** `docs/reference/schema.md` */
  readonly stable: string
  /** `docs/contributing/internal-schema.md` */
  readonly internal: string
}

/** The pages about a migrated database. Throws if an object has no comment. */
export async function schemaPages(runQuery: RunQuery): Promise<SchemaPages> {
  const columns = await queryStrings(runQuery, COLUMNS)
  const indexes = await queryStrings(runQuery, INDEXES)
  const checks = await queryStrings(runQuery, CHECKS)
  const functions = await queryStrings(runQuery, FUNCTION_SIGNATURES)
  const relations = await queryStrings(runQuery, RELATIONS)
  assertAllDescribed([...relations, ...columns, ...indexes, ...functions])

  const section = ({ name, description }: StringRow): string => {
    const own = (row: StringRow): boolean => row['relation'] === name
    return [
      `### ${name}`,
      description,
      columnTable(columns.filter(own)),
      ...indexList(indexes.filter(own)),
      ...checkList(checks.filter(own)),
    ].join('\n\n')
  }
  const stable = [
    HEAD,
    ...relations.filter(({ kind }) => kind === 'v').map(section),
    '## Functions',
    'In triggers and other languages, prefer `add_job` to `enqueue`, which applies only some options of the kind.',
    ...PUBLIC_FUNCTIONS.flatMap((name) =>
      functions.filter((row) => row['name'] === name).map(functionSection),
    ),
  ]
  const internal = [
    INTERNAL_HEAD,
    ...relations.filter(({ kind }) => kind === 'r').map(section),
    '## Functions',
    'Millrace calls these from its own statements, views and triggers.',
    ...functions.filter(({ name = '' }) => !PUBLIC_FUNCTIONS.includes(name)).map(functionSection),
  ]
  return { stable: `${stable.join('\n\n')}\n`, internal: `${internal.join('\n\n')}\n` }
}

const HEAD = `# Schema

This page lists the views and functions that you can use, with the default schema \`millrace\` and no prefix. The tables and the
other functions in [\`schema.sql\`](schema.sql) are internal, and any release may change them. Do not write to the tables: change jobs
with \`mill.jobs\` or the \`millrace\` command.

## Views

Use the views for your own queries. Their columns stay the same when the tables change.`

const INTERNAL_HEAD = `# Internal tables and functions

\`npm run reference\` generates this page from the comments in a migrated database. Any release may change these objects.
[Schema](../reference/schema.md) has the stable views and functions, and [\`schema.sql\`](../reference/schema.sql) the full definitions.

## Tables

Each job has one row in \`jobs\`, and one row in exactly one of \`ready\` (pending), \`leases\` (running) and \`finished\` (ended).

In the columns named \`queue\` of the job tables, a job with a group has the queue name, U+001F and the group name.`

type StringRow = Readonly<Record<string, string>>

async function queryStrings(runQuery: RunQuery, query: string): Promise<readonly StringRow[]> {
  const rows = await runQuery(query)
  return rows.map((row) =>
    Object.fromEntries(
      Object.entries(row).map(([name, value]) => [name, typeof value === 'string' ? value : '']),
    ),
  )
}

function assertAllDescribed(objects: readonly StringRow[]): void {
  const missing = objects
    .filter(({ description }) => !description)
    .map(({ relation, name }) => (relation === undefined ? name : `${relation}.${name}`))
  if (missing.length > 0)
    throw new Error(`Add a "comment on" to the migration for [${missing.join(', ')}]`)
}

function columnTable(columns: readonly StringRow[]): string {
  const rows = columns.map(({ name, type, nullable, description = '' }) => {
    return `| \`${name}\` | ${type}${nullable} | ${description.replaceAll('|', '\\|')} |`
  })
  return ['| Column | Type | Description |', '| --- | --- | --- |', ...rows].join('\n')
}

function indexList(indexes: readonly StringRow[]): readonly string[] {
  if (indexes.length === 0) return []
  const lines = indexes.map((row) => {
    const { name = '', definition } = row
    const text = isSecondaryIndex(row) ? ` ${row['description']}` : ' Primary key.'
    return `- \`${name}\`: \`${definition}\`.${text}`
  })
  return ['Indexes:', lines.join('\n')]
}

function checkList(checks: readonly StringRow[]): readonly string[] {
  if (checks.length === 0) return []
  return [
    'Checks:',
    checks.map((row) => `- \`${row['name']}\`: \`${row['definition']}\`.`).join('\n'),
  ]
}

function functionSection({ name = '', parameters = '', returns, description }: StringRow): string {
  const list = parameters === '' ? '' : `\n  ${parameters.replaceAll(', ', ',\n  ')}\n`
  return `### ${name}\n\n${description}\n\n\`\`\`sql\n${name}(${list}) returns ${returns}\n\`\`\``
}

function isSecondaryIndex(index: StringRow): boolean {
  return index['is_key'] !== 'true'
}

const SHORT_TYPE = (type: string): string =>
  `replace(${type}, 'timestamp with time zone', 'timestamptz')`

const RELATIONS = `
select relname as name, relkind::text as kind, obj_description(oid, 'pg_class') as description
from pg_class
where relnamespace = 'millrace'::regnamespace and relkind in ('r', 'v')
order by relname`

const COLUMNS = `
select c.relname as relation, a.attname as name, ${SHORT_TYPE('format_type(a.atttypid, a.atttypmod)')} as type,
  case when c.relkind = 'r' and not a.attnotnull then ', nullable' else '' end as nullable,
  col_description(c.oid, a.attnum) as description
from pg_attribute a
join pg_class c on c.oid = a.attrelid
where c.relnamespace = 'millrace'::regnamespace and c.relkind in ('r', 'v') and a.attnum > 0 and not a.attisdropped
order by c.oid, a.attnum`

const INDEXES = `
select t.relname as relation, i.relname as name, x.indisprimary::text as is_key, obj_description(i.oid, 'pg_class') as description,
  regexp_replace(pg_get_indexdef(i.oid), '^CREATE (UNIQUE )?INDEX \\S+ ON \\S+ USING btree ', '\\1') as definition
from pg_index x
join pg_class i on i.oid = x.indexrelid
join pg_class t on t.oid = x.indrelid
where t.relnamespace = 'millrace'::regnamespace
order by t.oid, i.oid`

const CHECKS = `
select t.relname as relation, c.conname as name, pg_get_constraintdef(c.oid, true) as definition
from pg_constraint c
join pg_class t on t.oid = c.conrelid
where t.relnamespace = 'millrace'::regnamespace and c.contype = 'c'
order by t.oid, c.oid`

const FUNCTION_SIGNATURES = `
select p.proname as name, ${SHORT_TYPE('pg_get_function_arguments(p.oid)')} as parameters,
  pg_get_function_result(p.oid) as returns, obj_description(p.oid, 'pg_proc') as description
from pg_proc p
where p.pronamespace = 'millrace'::regnamespace
order by p.proname, p.oid`
