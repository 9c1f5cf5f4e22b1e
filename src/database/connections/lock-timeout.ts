import type { Clock } from '../../core/time/clock.ts'
import type { Queryable, Session } from '../database.ts'
import { withOneRetry } from '../drivers/session.ts'
import { statement } from '../statement.ts'
import type { Statement } from '../statement.ts'
import type { Runner } from './runner.ts'
import { isLockTimeout, withRetries } from './with-retries.ts'

/**
 * Limits how long the current transaction waits for a lock. An application may hold that lock for
 * long, so the statement gives up after a second and is retried, and others get the connection in
 * between.
 */
export const limitLockWait: Statement<Record<string, never>, { bound: string }> = statement(
  'limit_lock_wait',
  `select set_config('lock_timeout', '1s', true) as bound`,
)

/**
 * For a transaction in which the caller's code runs between the statements. It may idle for an
 * hour. Our other transactions are ended by the server after 30 seconds
 * (`drivers/session-settings.ts`).
 */
export const allowIdling: Statement<Record<string, never>, { bound: string }> = statement(
  'allow_idling',
  `select set_config('idle_in_transaction_session_timeout', '1h', true) as bound`,
)

/**
 * Runs `work` in a transaction that waits at most a second for a lock. If it does not get the lock
 * it rejects with an error that can be retried.
 */
export function withLockTimeout<T>(
  lane: { transaction<R>(work: (runner: Runner) => Promise<R>): Promise<R> },
  work: (runner: Runner) => Promise<T>,
): Promise<T> {
  return lane.transaction(async (runner) => {
    await runner.run(limitLockWait, {})
    return work(runner)
  })
}

export interface Sender extends Queryable {
  transaction<T>(work: (transaction: Queryable) => Promise<T>): Promise<T>
}

/**
 * Runs statements on a session that another lane lends. A statement that waits for a lock gives up
 * after a tenth of a second and is retried, so that it does not hold up that lane. A transaction is
 * not retried here: it rejects, and its caller repeats it.
 */
export function createBorrowedSender(
  session: Session,
  { clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs: number },
): Sender {
  function transaction<T>(work: (transaction: Queryable) => Promise<T>): Promise<T> {
    return session.transaction(async (own) => {
      await own.execute(`set local lock_timeout = '${LOCK_TIMEOUT_MS}ms'`)
      // The transaction would set a longer limit itself.
      return work({
        query: async (query) => (query.name === limitLockWait.name ? [] : own.query(query)),
      })
    })
  }
  return {
    transaction,
    query(query) {
      return withRetries({ clock, timeoutMs, isTransient: isLockTimeout }, () =>
        withOneRetry(() => transaction((own) => own.query(query))),
      )
    },
  }
}

/** How long a statement waits for a lock on a connection that others need. */
export const LOCK_TIMEOUT_MS = 100
