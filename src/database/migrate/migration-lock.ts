import { createHash } from 'node:crypto'
import { createDatabaseClock } from '../../core/time/clock.ts'
import { wait } from '../../core/async/wait.ts'
import { DatabaseError, MigrationError } from '../../errors.ts'
import type { Session, TransactionSession } from '../database.ts'
import { LOCK_NOT_AVAILABLE } from '../drivers/errors/sqlstates.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'
import { limitMigration, lockMigrations } from './migration-statements.ts'

// A migration that waits for a lock on a table blocks all statements that want the table after it.
// So it gives up after a second, lets others work for a second, and tries again, for two minutes in
// all.
const LOCK_TIMEOUT = '1s'
const RETRY_DELAY_MS = 1_000
const MAX_ATTEMPTS = 60
const BLOCKED = new Set([LOCK_NOT_AVAILABLE, '40P01'])

/**
 * Runs `work` in a transaction while no other process migrates the namespace. Retries it after a
 * lock timeout or a deadlock.
 */
export async function withMigrationLock<T>(
  session: Session,
  namespace: Namespace,
  work: (transaction: TransactionSession) => Promise<T>,
): Promise<T> {
  async function lockAndWork(transaction: TransactionSession): Promise<T> {
    await limitWaits(transaction, namespace, '0')
    await transaction.query(bind(lockMigrations, { key: lockKey(namespace) }, namespace))
    await limitWaits(transaction, namespace, LOCK_TIMEOUT)
    await transaction.execute('savepoint step')
    try {
      return await work(transaction)
    } catch (error) {
      if (isBlocked(error)) await releaseLocksAndPause(transaction)
      throw error
    }
  }

  for (let attempt = 1; ; attempt += 1) {
    try {
      return await session.transaction(lockAndWork)
    } catch (error) {
      if (attempt === MAX_ATTEMPTS || !isBlocked(error)) throw error
    }
  }
}

// Releases the migration's locks on tables, but keeps its turn among the processes: the next one
// would only block the same tables. The pause is real time, whatever clock dates the history.
async function releaseLocksAndPause(transaction: TransactionSession): Promise<void> {
  await transaction.execute('rollback to savepoint step')
  await pause()
}

export async function pause(): Promise<void> {
  const clock = createDatabaseClock()
  await wait(clock, RETRY_DELAY_MS)
  clock.close()
}

// A statement_timeout of the role is meant for queries of the application, not for building an
// index.
async function limitWaits(
  transaction: TransactionSession,
  namespace: Namespace,
  lockTimeout: string,
): Promise<void> {
  await transaction.query(bind(limitMigration, { lock_timeout: lockTimeout }, namespace))
}

// One number for schema and prefix. Neither can contain NUL, so it separates them.
function lockKey({ schema, prefix }: Namespace): string {
  const digest = createHash('sha256').update(`migrations\0${schema}\0${prefix}`).digest()
  return digest.readBigInt64BE().toString()
}

function isBlocked(error: unknown): boolean {
  const origin = error instanceof MigrationError ? error.cause : error
  return origin instanceof DatabaseError && BLOCKED.has(origin.sqlstate ?? '')
}
