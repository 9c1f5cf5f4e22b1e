import { createHash } from 'node:crypto'
import { DatabaseError } from '../../errors.ts'
import type { Session, TransactionSession } from '../database.ts'
import type { Migration } from '../migration-files.ts'
import { indexStates, lockIndexes, unlockIndexes } from './migration-statements.ts'
import type { IndexState } from './migration-statements.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'

/**
 * Builds indexes of a migration on large tables before the migration runs. `create index` in a
 * migration blocks all writers of the table while it runs. So the index is built first, with CREATE
 * INDEX CONCURRENTLY and outside of a transaction, and `create index if not exists` in the
 * migration finds it. One process builds; the others wait without holding a lock that it needs.
 */
export interface NewIndex {
  readonly name: string
  readonly table: string
  readonly sql: string
}

/** The indexes to build before the migration. Null: another process is building them. */
export async function indexesToBuild(
  transaction: TransactionSession,
  namespace: Namespace,
  migration: Migration,
): Promise<readonly NewIndex[] | null> {
  const states = await statesOf(transaction, namespace, migration)
  const missing = states.filter((state) => state.is_large && !state.is_valid)
  if (missing.length === 0) return []
  const key = buildingKey(namespace)
  const [row] = await transaction.query(bind(lockIndexes, { key }, namespace))
  return row?.['is_locked'] === true ? missing : null
}

/**
 * Builds the indexes. If that fails, as inside the application's PGlite, the migration itself
 * builds them.
 */
export async function buildIndexes(
  session: Session,
  namespace: Namespace,
  indexes: readonly NewIndex[],
): Promise<void> {
  try {
    for (const { name, sql } of indexes) {
      // An earlier attempt may have left an invalid index.
      await session.execute(namespace.apply(`drop index concurrently if exists millrace.${name}`))
      await session.execute(
        namespace.apply(sql.replace('create index', 'create index concurrently')),
      )
    }
  } catch (error) {
    if (session.isLost || !(error instanceof DatabaseError)) throw error
  } finally {
    if (!session.isLost)
      await session.query(bind(unlockIndexes, { key: buildingKey(namespace) }, namespace))
  }
}

/**
 * Drops invalid indexes that an interrupted attempt has left, so that the migration can create
 * them.
 */
export async function dropInvalid(
  transaction: TransactionSession,
  namespace: Namespace,
  migration: Migration,
): Promise<void> {
  for (const { name, is_there: exists, is_valid: isValid } of await statesOf(
    transaction,
    namespace,
    migration,
  )) {
    if (exists && !isValid)
      await transaction.execute(namespace.apply(`drop index millrace.${name}`))
  }
}

async function statesOf(
  transaction: TransactionSession,
  namespace: Namespace,
  { sql }: Migration,
): Promise<readonly (NewIndex & IndexState)[]> {
  const indexes = newIndexes(sql)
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

const NEW_INDEX = /^create index if not exists \{\{([a-z_]+)\}\} on millrace\.([a-z_]+)[^;]*(?=;)/gm

function newIndexes(sql: string): readonly NewIndex[] {
  return Array.from(sql.matchAll(NEW_INDEX), ([text, name = '', table = '']) => ({
    name,
    table,
    sql: text,
  }))
}

// Another number than the lock that the processes take turns with.
function buildingKey({ schema, prefix }: Namespace): string {
  const digest = createHash('sha256').update(`indexes\0${schema}\0${prefix}`).digest()
  return digest.readBigInt64BE().toString()
}
