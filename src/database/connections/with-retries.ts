import type { Clock } from '../../core/time/clock.ts'
import { wait } from '../../core/async/wait.ts'
import { isObject } from '../../core/objects.ts'
import { DatabaseError } from '../../errors.ts'
import {
  DISK_FULL,
  endsSession,
  isWriteStop,
  LOCK_NOT_AVAILABLE,
  READ_ONLY,
} from '../drivers/errors/sqlstates.ts'
import { isFullQueue } from '../notifier/notification-queue.ts'
import { hasDatabaseStopped } from '../drivers/errors/stopped-database.ts'

/**
 * Retries work after temporary failures: a lost connection, a restart, a deadlock. The work must be
 * safe to repeat. If an earlier attempt may have committed, `isUncertain` is true, and the work can
 * check that first. The final error also says whether any attempt may have taken effect.
 */
export interface RetryOptions {
  readonly clock: Clock
  /** How long after the call new attempts may start. Default: `RETRY_TIMEOUT_MS`. */
  readonly timeoutMs?: number | undefined
  /**
   * Replaces `timeoutMs`: no new attempt starts after this time. Called after each failure, since a
   * lease may have been renewed meanwhile.
   */
  readonly until?: (error: DatabaseError) => number
  /** Whether an error is temporary. Default: `error.retryable`. */
  readonly isTransient?: ((error: DatabaseError) => boolean) | undefined
  /** When aborted, the backoff ends and one last attempt follows. */
  readonly signal?: AbortSignal | undefined
  /** Called with each error that is followed by another attempt. */
  readonly onFailure?: ((error: DatabaseError) => void) | undefined
}

/** How long a call is retried while the database cannot be reached. */
export const RETRY_TIMEOUT_MS = 10_000

/** For `until`: a deadline that several calls can share. */
export function retryUntil(clock: Clock, timeoutMs: number = RETRY_TIMEOUT_MS): () => number {
  const end = clock.now() + timeoutMs
  return () => end
}

/** For `until`: as long as it takes. */
export function forever(): number {
  return Number.POSITIVE_INFINITY
}

/**
 * For `isTransient` of long-lived work. A failed login counts too, because it may last only a moment,
 * as while a password is rotated. A single call reports it at once instead.
 */
export function isOutage(error: unknown): boolean {
  if (!(error instanceof DatabaseError) || hasDatabaseStopped(error)) return false
  if (error.retryable) return true
  // Without a cause the client itself rejected the call: it is closed, or its only connection is in
  // use.
  if (error.sqlstate === null) return error.unsent && error.cause !== undefined
  return error.unsent || error.outcomeUnknown
}

/** The server responds, but cannot write: it is read-only, has stopped writes, or its disk is full. */
export function isWriteRejected(error: unknown): boolean {
  if (!(error instanceof DatabaseError)) return false
  const { sqlstate, cause } = error
  return sqlstate === READ_ONLY || sqlstate === DISK_FULL || (isObject(cause) && isWriteStop(cause))
}

/** A new connection fails until an operator acts, for example after a password rotation. */
export function isLoginFailure(error: unknown): boolean {
  return error instanceof DatabaseError && error.statement === null && !error.retryable
}

/** Like `isOutage`, but without the errors that concern only one statement, such as a deadlock. */
export function isUnavailable(error: DatabaseError): boolean {
  const { sqlstate, unsent, outcomeUnknown } = error
  if (sqlstate === null) return isOutage(error)
  return unsent || outcomeUnknown || endsSession(sqlstate) || isWriteRejected(error)
}

/** Whether a statement gave up because another transaction holds the lock it needs. */
export function isLockTimeout(error: unknown): boolean {
  return error instanceof DatabaseError && error.sqlstate === LOCK_NOT_AVAILABLE
}

/** A lock timeout that concerns only some jobs: a prepared transaction has written them. */
export function isPendingCommit(error: unknown): boolean {
  return (
    error instanceof DatabaseError &&
    isLockTimeout(error) &&
    error.statement?.startsWith('await_commit') === true
  )
}

/**
 * Whether the same statement may succeed later. Without an SQLSTATE the statement is not the cause:
 * the connection was lost, or an application's transaction held the only connection of an embedded
 * database for too long. An error before the statement was sent, such as a wrong password, or one
 * of a pooler may be fixed while the run still has its lease.
 */
export function isRetryableWhileLeased(error: DatabaseError): boolean {
  return error.retryable || error.sqlstate === null || error.unsent || error.outcomeUnknown
}

/** For polls that wait for a job. An error without an SQLSTATE comes from the client or its connection. */
export function isOutageOrClientError(error: unknown): boolean {
  return error instanceof DatabaseError && (isOutage(error) || isClientError(error))
}

/** For lock waiters. Unlike `isOutageOrClientError`, it excludes a failed login. */
export function isRetryableOrClientError(error: unknown): boolean {
  return error instanceof DatabaseError && (error.retryable || isClientError(error))
}

function isClientError(error: DatabaseError): boolean {
  return error.sqlstate === null && !hasDatabaseStopped(error)
}

/** A full notification queue stays full until an operator ends the session that blocks it. */
export function isRetryableUnlessQueueFull(error: DatabaseError): boolean {
  return error.retryable && !isFullQueue(error)
}

const INITIAL_BACKOFF_MS = 50
const MAX_BACKOFF_MS = 1_000

export async function withRetries<T>(
  options: RetryOptions,
  work: (isUncertain: boolean) => Promise<T>,
): Promise<T> {
  const { clock, isTransient = isRetryable, signal } = options
  const until = options.until ?? retryUntil(clock, options.timeoutMs)
  let isUncertain = false
  let isLast = false
  for (let backoffMs = INITIAL_BACKOFF_MS; ; backoffMs = Math.min(MAX_BACKOFF_MS, backoffMs * 2)) {
    try {
      return await work(isUncertain)
    } catch (error) {
      if (!(error instanceof DatabaseError) || !isTransient(error)) throw error
      isUncertain ||= error.outcomeUnknown
      if (isLast || clock.now() + backoffMs > until(error)) throw asUncertain(error, isUncertain)
      options.onFailure?.(error)
    }
    await wait(clock, backoffMs, signal)
    isLast = signal?.aborted === true
  }
}

/**
 * The last attempt may have failed without effect. The caller still has to know if an earlier one
 * may have taken effect.
 */
function asUncertain(error: DatabaseError, isUncertain: boolean): DatabaseError {
  if (error.outcomeUnknown === isUncertain) return error
  const { message, sqlstate, statement, retryable } = error
  const unsent = error.unsent && !isUncertain
  const facts = { sqlstate, statement, retryable, outcomeUnknown: isUncertain, unsent }
  return new DatabaseError(message, facts, { cause: error })
}

function isRetryable(error: DatabaseError): boolean {
  return error.retryable
}
