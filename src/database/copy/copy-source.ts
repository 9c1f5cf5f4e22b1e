import { open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { withoutPassword } from '../../core/passwords.ts'
import { InvalidOptionError } from '../../errors.ts'
import { createEngine } from '../connect.ts'
import type { Database } from '../connect.ts'
import type { Queryable, Session } from '../database.ts'
import { embeddedDirectory } from '../drivers/pglite/pglite.ts'
import { isNew } from '../drivers/pglite/start-pglite.ts'
import { nameOf } from '../drivers/property.ts'
import { MIGRATION_SESSION } from '../migrate/migrate.ts'
import { namespaceText } from '../migrate/migration-history.ts'
import type { Namespace } from '../namespace.ts'
import { HISTORY, readCatalogue } from '../verify/catalogue.ts'

/** The embedded directory that a copy reads. No other client can open it meanwhile. */
export interface CopySource {
  readonly session: Session
  readonly directory: string
}

/** Throws `InvalidOptionError` unless `from` is a directory with that namespace. Creates nothing. */
export async function withSource<T>(
  from: Database,
  namespace: Namespace,
  work: (source: CopySource) => Promise<T>,
): Promise<T> {
  const directory = await requireDirectory(from)
  await using engine = await createEngine(from)
  const session = await engine.connect(MIGRATION_SESSION)
  await requireNamespace({ session, directory }, namespace)
  return await work({ session, directory })
}

/** Returns the path of an embedded database that exists. */
export async function requireDirectory(from: Database): Promise<string> {
  const directory = await createEngine(from).then(embeddedDirectory, () => undefined)
  if (directory !== undefined && !isNew(directory)) return directory
  throw new InvalidOptionError(
    'from',
    typeof from === 'string' ? withoutPassword(from) : nameOf(from),
    directory === undefined
      ? 'expected the directory of an embedded database, written as a path: ./data'
      : 'there is no embedded database there. Pass the directory that open() gets.',
  )
}

export async function requireNamespace(
  { session, directory }: CopySource,
  namespace: Namespace,
): Promise<void> {
  if (await isInstalled(session, namespace)) return
  const rule = `it has no Millrace tables in ${namespaceText(namespace)}. Pass the schema and prefix that open() gets.`
  throw new InvalidOptionError('from', directory, rule)
}

export async function isInstalled(queryable: Queryable, namespace: Namespace): Promise<boolean> {
  return (await readCatalogue(queryable, namespace, [HISTORY])).hasHistory
}

/** An older PGlite never syncs, so a power failure could otherwise undo its last commit. */
export async function flushWal({ directory }: CopySource): Promise<void> {
  const folder = join(directory, 'pg_wal')
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (!entry.isFile()) continue
    await using file = await open(join(folder, entry.name), 'r+')
    await file.sync()
  }
}
