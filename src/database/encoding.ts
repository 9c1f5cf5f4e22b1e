import type { LiveCatalogue } from './verify/catalogue.ts'
import type { DatabaseProblem } from './migrate/migration-history.ts'
import { quoted } from './namespace.ts'

/**
 * Databases whose encoding lacks characters, such as LATIN1 or EUC_JP. A job with a missing
 * character fails there, and a worker claims nothing if the name of one of its kinds has one. So
 * Millrace creates no tables in them. Where an earlier release created tables, it works with them
 * and logs a warning at each start: failing would leave the jobs unreachable. SQL_ASCII is fine: it
 * stores any bytes, and ours are UTF-8.
 */
export function encodingProblem({
  encoding,
  database,
}: Pick<LiveCatalogue, 'encoding' | 'database'>): DatabaseProblem | undefined {
  if (STORES_UNICODE.has(encoding)) return undefined
  const newDatabase = quoted(`${database}_utf8`)
  return {
    code: 'encoding',
    what:
      `database "${database}" has encoding ${encoding}: jobs with a character outside that encoding fail, and a kind ` +
      'with one in its name stops its workers. Move the data to a UTF8 database with pg_dump and pg_restore',
    command: `create database ${newDatabase} encoding 'UTF8' locale 'C' template template0`,
  }
}

const STORES_UNICODE: ReadonlySet<string> = new Set(['UTF8', 'SQL_ASCII'])
