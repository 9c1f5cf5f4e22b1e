import { checkOptions } from '../../core/options.ts'
import { withoutPassword } from '../../core/passwords.ts'
import { clientError, InvalidOptionError, NotMigratedError } from '../../errors.ts'
import { isDistributed } from '../citus/distributed/mark.ts'
import { createEngine } from '../connect.ts'
import type { Database } from '../connect.ts'
import { currentTimestamp } from '../connections/clock-sample.ts'
import type { Queryable, Session, TransactionSession } from '../database.ts'
import { nameOf } from '../drivers/property.ts'
import { migrateUp, MIGRATION_SESSION } from '../migrate/migrate.ts'
import { flag, installCommand, migrationCommand } from '../migrate/migration-command.ts'
import { namespaceText, readHistory, versionOf } from '../migrate/migration-history.ts'
import type { Namespace } from '../namespace.ts'
import { inspectDatabase } from '../verify/check.ts'
import { readMark, readStamp, removeMark, renewStamp, writeMark } from './copy-mark.ts'
import type { CopyMark } from './copy-mark.ts'
import { copyRows } from './copy-rows.ts'
import type { CopyProgress } from './copy-rows.ts'
import {
  flushWal,
  isInstalled,
  requireDirectory,
  requireNamespace,
  withSource,
} from './copy-source.ts'
import type { CopySource } from './copy-source.ts'
import { readOtherTables, readTables, runSql } from './tables.ts'

/** Options for `Migrations.copy`. */
export interface CopyDirectoryOptions {
  /** The directory of the embedded database, such as `'./data'`. */
  from: string
  /** Called at the start, and after each batch of rows. If it throws, the copy is rolled back. */
  onProgress?: ((progress: CopyProgress) => void) | undefined
}

/** The result of `Migrations.copy`. */
export interface Copied {
  /** The number of rows that this call copied. */
  readonly rows: number
  /** True if an earlier call had committed the copy, so that this one copied nothing. */
  readonly alreadyCopied: boolean
  /** The directory's tables that were not copied: those of the application and of other namespaces. */
  readonly otherTables: readonly string[]
}

interface Copy extends Pick<CopyDirectoryOptions, 'from' | 'onProgress'> {
  readonly source: CopySource
  readonly target: Session
  readonly namespace: Namespace
  readonly targetError: (rule: string) => Error
}

/**
 * Copies a namespace from an embedded directory to a server (ADR 54). The target gets all rows in one
 * transaction. The source is marked before that commits, so the two can never both run the jobs. If the process
 * dies in between, the next call reads from the target's stamp whether it has committed.
 */
export async function copyDirectory(
  database: Database,
  namespace: Namespace,
  options: CopyDirectoryOptions,
): Promise<Copied> {
  checkOptions('copy()', options, ['from', 'onProgress'])
  const { from, onProgress } = options
  if (onProgress !== undefined && typeof onProgress !== 'function')
    throw new InvalidOptionError('onProgress', onProgress, 'expected a function')
  const shown = typeof database === 'string' ? withoutPassword(database) : nameOf(database)
  const targetError = (rule: string): Error => new InvalidOptionError('database', shown, rule)
  await using engine = await createEngine(database)
  if (engine.driver === 'pglite')
    throw targetError('a copy goes to a server. Pass its URL: postgres://user@host/name')
  return await withSource(from, namespace, async (source) => {
    await using target = await engine.connect(MIGRATION_SESSION)
    const copy: Copy = { from, onProgress, source, target, namespace, targetError }
    const otherTables = await readOtherTables(source.session, namespace)
    const earlier = await resolveEarlierCopy(copy)
    const { mark, rows } = earlier === undefined ? await transfer(copy) : { mark: earlier, rows: 0 }
    await markSource(copy, { ...mark, isConfirmed: true })
    return { rows, alreadyCopied: earlier !== undefined, otherTables }
  })
}

/** Removes the mark from the source of a copy. Returns whether it had one. */
export async function undoCopy(
  from: Database,
  namespace: Namespace,
  connect: () => Promise<Session>,
): Promise<boolean> {
  const source = { directory: await requireDirectory(from), session: await connect() }
  await requireNamespace(source, namespace)
  return removeMark(source.session, namespace)
}

// Every copy holds this lock until it ends. It does not block clients, which only read the history.
const LOCK_HISTORY = 'lock table millrace.migrations in exclusive mode'

/** Returns the source's mark if this target has committed that copy. Removes it if the target has rolled back. */
async function resolveEarlierCopy(copy: Copy): Promise<CopyMark | undefined> {
  const { source, target, namespace, from } = copy
  const mark = await readMark(source.session, namespace)
  if (mark === undefined) return undefined
  const stamp = await target.transaction(async (transaction) => {
    if (!(await isInstalled(transaction, namespace))) return undefined
    // The commit of a killed process may still be on its way.
    await transaction.execute(namespace.apply(LOCK_HISTORY))
    return readStamp(transaction, namespace)
  })
  if (stamp === mark.after) return mark
  if (stamp === mark.before && !mark.isConfirmed) {
    await removeMark(source.session, namespace)
    return undefined
  }
  const state = mark.isConfirmed
    ? 'it was already copied, and this database does not have that copy'
    : 'a copy to another database was interrupted, and may have committed. Repeat it with that database'
  const undo = migrationCommand(namespace, `copy ${flag('--from', from)} --undo`)
  throw new InvalidOptionError(
    'from',
    from,
    `${state}. If no worker will ever use that copy, run: ${undo}`,
  )
}

const TARGET_SETTINGS = `
set local lock_timeout = '30s'; set local idle_in_transaction_session_timeout = '2min'; set local row_security = off;
select set_config('synchronous_commit', 'on', true) where current_setting('synchronous_commit') = 'off'`

async function transfer(copy: Copy): Promise<{ readonly mark: CopyMark; readonly rows: number }> {
  const { namespace, onProgress } = copy
  // Checked first, so that a wrong URL neither migrates nor locks a database that is in use.
  await requireEmpty(copy, copy.target)
  await migrateExactly(copy.source.session, namespace, { isEmbedded: true })
  await migrateExactly(copy.target, namespace, { isEmbedded: false })
  const now = await currentTimestamp(copy.target, namespace)
  let isMarked = false
  try {
    return await copy.target.transaction(async (target) => {
      await lockTarget(target, namespace)
      await requireEmpty(copy, target)
      const rows = await copy.source.session.transaction((source) =>
        copyRows({ source, target, namespace, onProgress }),
      )
      const before = await readStamp(target, namespace)
      const mark = { isConfirmed: false, before, after: await renewStamp(target, namespace, now) }
      await markSource(copy, mark)
      isMarked = true
      return { mark, rows }
    })
  } catch (cause) {
    if (!isMarked) throw cause
    throw clientError(
      `the server did not confirm the copy. Keep the directory, and repeat the copy to finish it. ${String(cause)}`,
      { cause, retryable: true, outcomeUnknown: true, statement: 'commit' },
    )
  }
}

async function lockTarget(target: TransactionSession, namespace: Namespace): Promise<void> {
  await target.execute(`${namespace.apply(LOCK_HISTORY)}; ${TARGET_SETTINGS}`)
  const identifiers = (await readTables(target, namespace)).map(({ identifier }) => identifier)
  await target.execute(`lock table ${identifiers.join(', ')} in exclusive mode`)
}

async function markSource({ source, namespace }: Copy, mark: CopyMark): Promise<void> {
  const now = await currentTimestamp(source.session, namespace)
  await source.session.execute('set synchronous_commit = on')
  await writeMark(source.session, namespace, { ...mark, now })
  await flushWal(source)
}

async function requireEmpty({ namespace, targetError }: Copy, target: Queryable): Promise<void> {
  const tables = (await readTables(target, namespace)).filter(({ isLogged }) => isLogged)
  if (tables.length === 0) return
  if ((await isInstalled(target, namespace)) && isDistributed(await readHistory(target, namespace)))
    throw targetError(
      `${namespaceText(namespace)} is distributed. Copy to an ordinary namespace, and distribute it afterwards.`,
    )
  const checks = tables.map(
    ({ name, identifier }) => `exists (select from ${identifier}) as "${name}"`,
  )
  const [row] = await runSql(target, `select ${checks.join(', ')}`)
  const used = tables.filter(({ name }) => row?.[name] === true)
  if (used.length === 0) return
  throw targetError(
    `${namespaceText(namespace)} is not empty: it has rows in ${used.map(({ name }) => namespace.prefix + name).join(', ')}. ` +
      'Nothing was copied. Copy to a database that no client of Millrace has used yet.',
  )
}

/** A newer release may have tables that this one would leave out. */
async function migrateExactly(
  session: Session,
  namespace: Namespace,
  { isEmbedded }: { readonly isEmbedded: boolean },
): Promise<void> {
  const where = isEmbedded ? 'in the directory, ' : 'on the server, '
  await migrateUp(session, namespace, { isEmbedded })
  const { problems, applied, released } = await inspectDatabase(session, namespace)
  if (problems.length > 0) throw new NotMigratedError(namespace.schema, problems, where)
  if (versionOf(applied) === versionOf(released)) return
  const what = `${namespaceText(namespace)} is at version ${versionOf(applied)}, and this release can copy only up to ${versionOf(released)}. Use the release that migrated it`
  const command = installCommand(applied.at(-1)?.release ?? null)
  throw new NotMigratedError(namespace.schema, [{ what, command }], where)
}
