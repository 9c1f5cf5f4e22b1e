import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { MigrationError } from '../../errors.ts'
import { historySql, releasedMigrations } from '../migration-files.ts'
import type { Migration } from '../migration-files.ts'
import { quoted } from '../namespace.ts'
import type { Namespace } from '../namespace.ts'

/**
 * Writes the migrations as plain SQL files for another migration tool. The first one also creates
 * the schema and the history table. Each one adds its own row to the history, so the start check
 * finds all of them applied. The same release and namespace always produce the same text, because
 * such tools keep checksums. An existing file is left alone if it is the same, and is an error if
 * it differs.
 *
 * @returns the paths, in order; the directory is created if it is missing.
 */
export async function exportMigrations(
  directory: string,
  namespace: Namespace,
): Promise<readonly string[]> {
  const migrations = await releasedMigrations()
  const history = await historySql()
  const files = migrations.map((migration, index) => {
    const parts = index === 0 ? [firstSql(namespace), namespace.apply(history)] : []
    const sql = [...parts, namespace.apply(migration.sql), recordSql(migration, namespace)]
    return {
      path: join(directory, migration.name),
      text: fileText([HEADER, CITUS_OFF, ...sql, CITUS_RESET]),
      // The text as release 0.1.0 wrote it. A tool that has run it may keep its checksum.
      earlier: fileText([HEADER, ...sql]),
    }
  })
  const missing: (typeof files)[number][] = []
  for (const file of files) if (await isMissing(file.path, file)) missing.push(file)
  await mkdir(directory, { recursive: true })
  for (const { path, text } of missing) await writeFile(path, text)
  return files.map(({ path }) => path)
}

function fileText(parts: readonly string[]): string {
  return `${parts.map((part) => part.trim()).join('\n\n')}\n`
}

const HEADER =
  '-- Written by `millrace migrate export`. Run it once, in one transaction, in the order of the names.'

// As in migrateUp. Reset at the end, because the tool may continue in the same transaction.
const CITUS_OFF = `-- Of a node of Citus these tables are its own; elsewhere this setting means nothing.
set local citus.enable_ddl_propagation to off;`
const CITUS_RESET = 'set local citus.enable_ddl_propagation to default;'

// As in migrateUp, this needs the right to create a schema only if the schema is missing. The
// block's body is written as a literal, because a name may contain any dollar quote.
function firstSql({ schema }: Namespace): string {
  const body = [
    'begin',
    `  if not exists (select from pg_catalog.pg_namespace where nspname = ${literal(schema)}) then`,
    `    create schema ${quoted(schema)};`,
    '  end if;',
    'end',
  ]
  return `do ${literal(body.join('\n'))};`
}

// The server provides the time, because the tool decides when the file runs. There is no release in
// the row: the text must be the same for every release that exports it.
function recordSql(
  { id, name, checksum, compatibleFrom }: Migration,
  namespace: Namespace,
): string {
  const values = [id, literal(name), literal(checksum), compatibleFrom, 'current_timestamp']
  return namespace.apply(
    `insert into millrace.migrations (id, name, checksum, compatible_from, applied_at)\nvalues (${values.join(', ')});`,
  )
}

/**
 * Quotes any string as a literal that is right under both settings of
 * `standard_conforming_strings`.
 */
function literal(text: string): string {
  const doubled = text.replaceAll("'", "''")
  return text.includes('\\') ? `E'${doubled.replaceAll('\\', '\\\\')}'` : `'${doubled}'`
}

/** Rejects if there is a different file of that name. */
async function isMissing(
  path: string,
  { text, earlier }: { readonly text: string; readonly earlier: string },
): Promise<boolean> {
  const existing = await readFile(path, 'utf8').catch((error: unknown) => {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined
    throw error
  })
  if (existing === undefined) return true
  if ([text, earlier].map(normalized).includes(normalized(existing))) return false
  throw new MigrationError(
    path,
    'a different file with that name exists: it was edited, is not UTF-8, or is for another schema or prefix. Restore it, or export to an empty directory.',
  )
}

// Git and editors change line endings and trailing whitespace, and add a BOM, which `trim` removes.
function normalized(text: string): string {
  return text
    .split(/\r*\n|\r/)
    .map((line) => line.trimEnd())
    .join('\n')
    .trim()
}
