import { createHash } from 'node:crypto'
import { MigrationError } from '../errors.ts'

/**
 * A migration: one of the numbered `.sql` files in `migrations/`. They go forward only and are
 * never edited after a release. Each begins with the line `-- compatible-from: N`. A release works
 * with the database after this migration if it knows migration N or a later one. The history table
 * keeps that number, so a release can tell whether it works with migrations that are newer than
 * itself.
 */
export interface Migration {
  /** The number its file begins with; 1 is the first. */
  readonly id: number
  /** The file: `0001-jobs.sql`. */
  readonly name: string
  /** Written for the default namespace. `Namespace.apply` inserts another one. */
  readonly sql: string
  /** SHA-256 of the text, in hex. */
  readonly checksum: string
  /** The migration that a release must know to work with the database after this one. */
  readonly compatibleFrom: number
}

let loaded: Promise<readonly Migration[]> | undefined

/** The migrations of this release, in order. Read once. */
export function releasedMigrations(): Promise<readonly Migration[]> {
  loaded ??= readMigrations()
  return loaded
}

/** The SQL of the table that holds the history, for the default namespace. */
export async function historySql(): Promise<string> {
  const { SQL_FILES } = await import('./packed-migrations.ts')
  return withoutCarriageReturns(SQL_FILES['history.sql'] ?? '')
}

export function parseMigration(name: string, text: string): Migration {
  const sql = withoutCarriageReturns(text)
  const id = FILE_NAME.exec(name)?.[1]
  if (id === undefined)
    throw new MigrationError(name, 'its name is not like 0001-jobs.sql. Rename it.')
  const compatibleFrom = Number(HEADER.exec(sql)?.[1] ?? 0)
  if (compatibleFrom < 1 || compatibleFrom > Number(id)) {
    throw new MigrationError(
      name,
      `it does not begin with "-- compatible-from: N", N from 1 to ${Number(id)}. N is the newest migration that a release must know to work with the database afterwards.`,
    )
  }
  const checksum = createHash('sha256').update(sql).digest('hex')
  return { id: Number(id), name, sql, checksum, compatibleFrom }
}

const FILE_NAME = /^(\d{4})-[a-z0-9-]+\.sql$/
const HEADER = /^-- compatible-from: (\d+)\n/

async function readMigrations(): Promise<readonly Migration[]> {
  const { SQL_FILES } = await import('./packed-migrations.ts')
  return Object.entries(SQL_FILES)
    .filter(([name]) => FILE_NAME.test(name))
    .map(([name, text]) => parseMigration(name, text))
}

// A checkout on Windows may have carriage returns, and the checksum must be the same everywhere.
function withoutCarriageReturns(text: string): string {
  return text.replaceAll('\r\n', '\n')
}
