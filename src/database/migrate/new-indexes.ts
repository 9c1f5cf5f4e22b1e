import { DatabaseError, MigrationError } from '../../errors.ts'
import type { Session, TransactionSession } from '../database.ts'
import { currentTimestamp } from '../connections/clock-sample.ts'
import type { WaitOptions } from './migration-lock.ts'
import type { NewIndex } from './migration-plan.ts'
import { blockersText, findSnapshots, pidsOf } from './migration-wait.ts'
import { indexStates } from './migration-statements.ts'
import type { IndexState } from './migration-statements.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'

/**
 * Builds indexes of a migration on large tables before the migration runs. `create index` in a
 * migration blocks all writers of the table while it runs. So the index is built first, with CREATE
 * INDEX CONCURRENTLY and outside of a transaction, and `create index if not exists` in the
 * migration finds it. One process builds; the others wait without holding a lock that it needs.
 */
export interface IndexBuild extends WaitOptions {
  readonly migration: string
  readonly indexes: readonly NewIndex[]
  /** Runs and commits the statements that add the columns of an index. */
  readonly addColumns: (table: string, sql: string) => Promise<void>
}

const ACTIVE_TRANSACTION = '25001'

/** The indexes to build before the migration. */
export async function indexesToBuild(
  transaction: TransactionSession,
  namespace: Namespace,
  indexes: readonly NewIndex[],
): Promise<readonly NewIndex[]> {
  const states = await statesOf(transaction, namespace, indexes)
  // Dropping an invalid index in the migration would block readers too, whatever the size of the table.
  return states.filter((state) => (state.is_large || state.is_there) && !state.is_valid)
}

/** The caller holds the lock of `index-lock.ts`. */
export async function buildIndexes(
  session: Session,
  namespace: Namespace,
  { migration, indexes, addColumns, onWait }: IndexBuild,
): Promise<void> {
  async function report(index: NewIndex): Promise<void> {
    if (onWait === undefined) return
    const open = await findSnapshots(session, namespace, await currentTimestamp(session, namespace))
    const table = `${namespace.schema}.${namespace.prefix}${index.table}`
    const waits = open.length === 0 ? '' : ` It may have to wait for ${blockersText(open)}.`
    const message = `${migration} is building the index ${namespace.prefix}${index.name} on ${table}, without blocking writes.${waits}`
    onWait({ table, pids: pidsOf(open), message })
  }

  try {
    const columns = new Map(
      indexes.flatMap((index) => index.columns.map((sql) => [sql, index.table] as const)),
    )
    for (const [sql, table] of columns) await addColumns(table, sql)
    for (const index of indexes) {
      await report(index)
      // An earlier attempt may have left an invalid index.
      await session.execute(
        namespace.apply(`drop index concurrently if exists millrace.${index.name}`),
      )
      await session.execute(namespace.apply(index.sql))
    }
  } catch (error) {
    if (session.isLost || !(error instanceof DatabaseError)) throw error
    // The application's PGlite runs everything in a transaction. It has no other sessions, so the migration may build them.
    if (error.sqlstate === ACTIVE_TRANSACTION) return
    const why = `${error.message} This happened while building its indexes concurrently. Run it again to continue.`
    throw new MigrationError(migration, why, { cause: error })
  }
}

/**
 * Drops invalid indexes that an interrupted attempt has left, so that the migration can create
 * them.
 */
export async function dropInvalid(
  transaction: TransactionSession,
  namespace: Namespace,
  indexes: readonly NewIndex[],
): Promise<void> {
  for (const { name, is_there: exists, is_valid: isValid } of await statesOf(
    transaction,
    namespace,
    indexes,
  )) {
    if (exists && !isValid)
      await transaction.execute(namespace.apply(`drop index millrace.${name}`))
  }
}

async function statesOf(
  transaction: TransactionSession,
  namespace: Namespace,
  indexes: readonly NewIndex[],
): Promise<readonly (NewIndex & IndexState)[]> {
  if (indexes.length === 0) return []
  const { schema, prefix } = namespace
  const params = { schema, prefix, indexes: JSON.stringify(indexes) }
  const rows = await transaction.query(bind(indexStates, params, namespace))
  return indexes.map((index) => {
    const row = rows.find(({ name }) => name === index.name)
    return {
      ...index,
      is_there: row?.['is_there'] === true,
      is_valid: row?.['is_valid'] === true,
      is_large: row?.['is_large'] === true,
    }
  })
}
