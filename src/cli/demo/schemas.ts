import { InvalidOptionError } from '../../errors.ts'
import type { Application } from './application.ts'

/** The schemas of a demo: one for Millrace, and one for the tables of the application. */
export interface DemoSchemas {
  readonly schema: string
  readonly prefix: string
  readonly tables: string
}

/** PostgreSQL truncates longer names, and then the demo would not find its schema again. */
const MAX_NAME_BYTES = 63
const SUFFIX = '_app'

export function schemasOf(schema: string, prefix: string): DemoSchemas {
  const tables = `${schema}${SUFFIX}`
  if (Buffer.byteLength(tables) <= MAX_NAME_BYTES) return { schema, prefix, tables }
  const maxBytes = MAX_NAME_BYTES - SUFFIX.length
  throw new InvalidOptionError('--schema', schema, `expected a name of at most ${maxBytes} bytes.`)
}

/**
 * Writes the names of tables and views into a statement: `{{deliveries}}` becomes the quoted name
 * with its schema.
 */
export function withNames(text: string, { schema, prefix, tables }: DemoSchemas): string {
  return text.replaceAll(/\{\{(\w+)\}\}/g, (_braces, name: string) =>
    VIEWS.has(name)
      ? `${quoted(schema)}.${quoted(`${prefix}${name}`)}`
      : `${quoted(tables)}.${quoted(name)}`,
  )
}

/**
 * Creates both schemas, with a comment that marks them as the demo's. Replaces those of an earlier
 * demo. If another program created a schema of that name, it throws an error and changes nothing.
 */
export async function claimSchemas(application: Application, schemas: DemoSchemas): Promise<void> {
  await removeSchemas(application, schemas)
  await application.transaction(async (transaction) => {
    for (const name of [schemas.schema, schemas.tables]) {
      await transaction.query(`create schema ${quoted(name)}`)
      await transaction.query(`comment on schema ${quoted(name)} is '${SCHEMA_COMMENT}'`)
    }
  })
}

/** Drops the schemas of an earlier demo, and returns their names. */
export async function removeSchemas(
  application: Application,
  schemas: DemoSchemas,
): Promise<readonly string[]> {
  const found = await application.query<FoundSchema>(FIND_SCHEMAS, [
    [schemas.schema, schemas.tables],
  ])
  const foreign = found.find(({ comment }) => comment !== SCHEMA_COMMENT)
  if (foreign !== undefined) throw new InvalidOptionError('--schema', foreign.name, FOREIGN_SCHEMA)
  await application.transaction(async (transaction) => {
    for (const { name } of found) await transaction.query(`drop schema ${quoted(name)} cascade`)
  })
  return found.map(({ name }) => name)
}

const VIEWS: ReadonlySet<string> = new Set(['all_jobs', 'timeline', 'errors'])
const SCHEMA_COMMENT = 'Made by millrace demo, which replaces it.'
const FOREIGN_SCHEMA =
  'this schema exists, and no demo created it, so it is not replaced. Choose another name: --schema millrace_demo.'

interface FoundSchema {
  readonly name: string
  readonly comment: string | null
}

const FIND_SCHEMAS = `
select nspname::text as name, obj_description(oid, 'pg_namespace') as comment
from pg_namespace
where nspname = any ($1::text[])
order by nspname`

function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}
