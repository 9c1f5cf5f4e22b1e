import type { Queryable, Value } from '../database/database.ts'
import { quoted } from '../database/namespace.ts'
import { InvalidOptionError } from '../errors.ts'

/**
 * SQL for the tables of another queue, written for that queue's default schema. It is not a
 * `Statement`, because `millrace verify` checks all of those, even where these tables do not exist.
 */
export interface OldQuery<Result> {
  readonly name: string
  readonly text: string
  readonly '~result'?: Result | undefined
}

export interface OldTables {
  readonly schema: string
  query<Result>(query: OldQuery<Result>, ...values: Value[]): Promise<readonly Result[]>
}

export function createOldTables(session: Queryable, schema: string): OldTables {
  return {
    schema,
    async query<Result>({ name, text }: OldQuery<Result>, ...values: Value[]) {
      const rendered = text.replaceAll(DEFAULT_SCHEMA, () => `${quoted(schema)}.`)
      const rows = await session.query({ name, text: rendered, values })
      // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- rows come in here
      return rows as readonly Result[]
    },
  }
}

const DEFAULT_SCHEMA = /\b(?:pgboss|graphile_worker|bullmq)\./g

/** SQL for the elements of a parameter that is a JSON array. */
export function arrayOf(parameter: string, type: 'text' | 'uuid' | 'bigint' = 'text'): string {
  return `array(select json_array_elements_text(${parameter}::text::json)::${type})`
}

/**
 * The names of the tables in the schema. Throws if row security hides rows of one of `needed`: the
 * import would report that no job is left.
 */
export async function tableNames(
  tables: OldTables,
  needed: readonly string[],
): Promise<ReadonlySet<string>> {
  const rows = await tables.query(listTables, tables.schema)
  const hidden = rows.find(({ name, is_hidden }) => is_hidden && needed.includes(name))
  if (hidden === undefined) return new Set(rows.map(({ name }) => name))
  throw new InvalidOptionError(
    '--from-schema',
    tables.schema,
    `row security hides the rows of ${hidden.name} from this role. Connect as its owner, ${hidden.owner}.`,
  )
}

export function missingTablesError(
  { schema }: OldTables,
  what: string,
  hint = '',
): InvalidOptionError {
  return new InvalidOptionError(
    '--from-schema',
    schema,
    `this schema has no tables of ${what}. Pass the schema that has them; it must be in the same database as Millrace's tables.${hint}`,
  )
}

const listTables: OldQuery<{ name: string; owner: string; is_hidden: boolean }> = {
  name: 'list_old_tables',
  text: `
select c.relname::text as name, c.relowner::regrole::text as owner, row_security_active(c.oid) as is_hidden
from pg_class c
join pg_namespace n on n.oid = c.relnamespace
where n.nspname = $1::text and c.relkind in ('r', 'p')`,
}
