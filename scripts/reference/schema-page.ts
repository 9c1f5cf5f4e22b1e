import { JOB_TABLES } from './schema/jobs.ts'
import { OTHER_TABLES } from './schema/other-tables.ts'
import type { RelationDescriptions } from './schema/text.ts'
import { ADD_JOB_PARTS, FUNCTIONS, VIEWS } from './schema/views.ts'
import { WORKFLOW_TABLES } from './schema/workflows.ts'
import { LIMIT_TABLES } from './schema/limits.ts'

/** Runs a query without values and returns its rows; every column of the queries here is text. */
export type RunQuery = (text: string) => Promise<readonly Readonly<Record<string, unknown>>[]>

const DESCRIPTIONS: RelationDescriptions = {
  ...VIEWS,
  ...JOB_TABLES,
  ...WORKFLOW_TABLES,
  ...LIMIT_TABLES,
  ...OTHER_TABLES,
}

/**
 * `docs/reference/schema.md`: names and types come from a migrated database, the descriptions from
 * the files in `schema/`. Throws if one of them has something that the other lacks.
 */
export async function schemaPage(runQuery: RunQuery): Promise<string> {
  const columns = await queryStrings(runQuery, COLUMNS)
  const indexes = await queryStrings(runQuery, INDEXES)
  const checks = await queryStrings(runQuery, CHECKS)
  const functions = await queryStrings(runQuery, FUNCTION_SIGNATURES)
  const described = [
    ...Object.entries(DESCRIPTIONS).flatMap(([relation, text]) =>
      Object.keys({ ...text.columns, ...text.indexes }).map((name) => `${relation}.${name}`),
    ),
    ...Object.keys(FUNCTIONS),
    ...ADD_JOB_PARTS,
  ]
  const present = [
    ...[...columns, ...indexes.filter(isSecondaryIndex)].map(
      (row) => `${row['relation']}.${row['name']}`,
    ),
    ...functions.map((row) => `${row['name']}`),
  ]
  assertAllDescribed(described, present)

  const section = (relation: string): string => {
    const own = (row: StringRow): boolean => row['relation'] === relation
    return [
      `### ${relation}`,
      DESCRIPTIONS[relation]?.about ?? '',
      columnTable(relation, columns.filter(own)),
      ...indexList(relation, indexes.filter(own)),
      ...checkList(checks.filter(own)),
    ].join('\n\n')
  }
  return [
    HEAD,
    ...Object.keys(VIEWS).map(section),
    '## Functions',
    ...Object.keys(FUNCTIONS).flatMap((name) =>
      functions.filter((row) => row['name'] === name).map(functionSection),
    ),
    '### Parts of add_job',
    `Internal: ${ADD_JOB_PARTS.map((name) => `\`${name}\``).join(', ')}.`,
    TABLES_HEAD,
    ...Object.keys({ ...JOB_TABLES, ...WORKFLOW_TABLES, ...LIMIT_TABLES, ...OTHER_TABLES }).map(
      section,
    ),
  ]
    .join('\n\n')
    .concat('\n')
}

const HEAD = `# Schema

This page lists what \`millrace migrate up\` creates, with the default schema \`millrace\` and no prefix. \`npm run reference\`
generates it from a migrated database.

## Views

Use the views for your own queries. Their columns stay the same when the tables change.`

const TABLES_HEAD = `## Tables

The tables are internal, and any release may change them. They are listed to help you read query plans and the source. Do not
write to them: change jobs with \`mill.jobs\` or the \`millrace\` command.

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

function assertAllDescribed(described: readonly string[], present: readonly string[]): void {
  const missing = present.filter((name) => !described.includes(name))
  const obsolete = described.filter((name) => !present.includes(name))
  if (missing.length + obsolete.length === 0) return
  throw new Error(
    `scripts/reference/schema lacks a text for [${missing.join(', ')}], and describes what is not there: [${obsolete.join(', ')}]`,
  )
}

function columnTable(relation: string, columns: readonly StringRow[]): string {
  const rows = columns.map(({ name = '', type, nullable }) => {
    const text = DESCRIPTIONS[relation]?.columns[name] ?? ''
    return `| \`${name}\` | ${type}${nullable} | ${text.replaceAll('|', '\\|')} |`
  })
  return ['| Column | Type | Description |', '| --- | --- | --- |', ...rows].join('\n')
}

function indexList(relation: string, indexes: readonly StringRow[]): readonly string[] {
  if (indexes.length === 0) return []
  const lines = indexes.map((row) => {
    const { name = '', definition } = row
    const text = isSecondaryIndex(row)
      ? ` ${DESCRIPTIONS[relation]?.indexes?.[name]}`
      : ' Primary key.'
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

function functionSection({ name = '', parameters = '', returns }: StringRow): string {
  const list = parameters === '' ? '' : `\n  ${parameters.replaceAll(', ', ',\n  ')}\n`
  return `### ${name}\n\n${FUNCTIONS[name]}\n\n\`\`\`sql\n${name}(${list}) returns ${returns}\n\`\`\``
}

function isSecondaryIndex(index: StringRow): boolean {
  return index['is_key'] !== 'true'
}

const SHORT_TYPE = (type: string): string =>
  `replace(${type}, 'timestamp with time zone', 'timestamptz')`

const COLUMNS = `
select c.relname as relation, a.attname as name, ${SHORT_TYPE('format_type(a.atttypid, a.atttypmod)')} as type,
  case when c.relkind = 'r' and not a.attnotnull then ', nullable' else '' end as nullable
from pg_attribute a
join pg_class c on c.oid = a.attrelid
where c.relnamespace = 'millrace'::regnamespace and c.relkind in ('r', 'v') and a.attnum > 0 and not a.attisdropped
order by c.oid, a.attnum`

const INDEXES = `
select t.relname as relation, i.relname as name, x.indisprimary::text as is_key,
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
  pg_get_function_result(p.oid) as returns
from pg_proc p
where p.pronamespace = 'millrace'::regnamespace
order by p.proname, p.oid`
