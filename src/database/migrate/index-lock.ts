import { DatabaseError, MigrationError } from '../../errors.ts'
import type { Queryable, Session } from '../database.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'
import { lockKey, pause } from './migration-lock.ts'
import { lockIndexes, lockIndexesInTransaction, unlockIndexes } from './migration-statements.ts'

// Only one process builds indexes. A concurrent build cannot run in a transaction, so the lock has to outlast several.
//
// A direct connection takes it for its session, so it lasts as long as the build, even if the process is killed. A pooler
// could send the unlock to another server process. There, a transaction on a second connection holds the lock.

// The transaction idles during the build. This statement also ends the snapshot of the one before it, for which the build
// would wait forever.
const KEEP_OPEN = 'set local idle_in_transaction_session_timeout = 0'

/** Returns false if another process has the lock. */
export function tryIndexLock(session: Queryable, namespace: Namespace): Promise<boolean> {
  return tryLock(session, namespace, lockIndexes)
}

export async function releaseIndexLock(session: Session, namespace: Namespace): Promise<void> {
  if (session.isLost) return
  await session.query(bind(unlockIndexes, { key: lockKey('indexes', namespace) }, namespace))
}

/** Runs `work` while a second session holds the lock for the indexes of `migration`. */
export async function withPooledIndexLock<T>(
  connect: () => Promise<Session>,
  { namespace, migration }: { readonly namespace: Namespace; readonly migration: string },
  work: () => Promise<T>,
): Promise<T> {
  try {
    await using holder = await connect()
    return await whileHolding(holder, namespace, work)
  } catch (error) {
    // A full pooler reports a connection exception.
    if (!(error instanceof DatabaseError) || error.sqlstate?.startsWith('08') !== true) throw error
    const why = `${error.message} Behind a pooler, building its indexes takes two server connections. If the pooler has fewer free, connect directly to the server.`
    throw new MigrationError(migration, why, { cause: error })
  }
}

/** Waits for the lock, without an open transaction between its attempts. */
async function whileHolding<T>(
  holder: Session,
  namespace: Namespace,
  work: () => Promise<T>,
): Promise<T> {
  for (;;) {
    const outcome: { done?: { readonly result: T } } = {}
    try {
      await holder.transaction(async (transaction) => {
        if (!(await tryLock(transaction, namespace, lockIndexesInTransaction))) return
        await transaction.execute(KEEP_OPEN)
        outcome.done = { result: await work() }
      })
    } catch (error) {
      // The pooler may have ended the idle transaction. It has written nothing, so its commit does not matter.
      if (outcome.done === undefined) throw error
    }
    if (outcome.done !== undefined) return outcome.done.result
    await pause()
  }
}

async function tryLock(
  queryable: Queryable,
  namespace: Namespace,
  statement: typeof lockIndexes,
): Promise<boolean> {
  const key = lockKey('indexes', namespace)
  const [row] = await queryable.query(bind(statement, { key }, namespace))
  return row?.['is_locked'] === true
}
