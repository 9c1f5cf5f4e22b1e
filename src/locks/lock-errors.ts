import { recogniseInAllCopies } from '../core/copies.ts'
import { MillraceError, describeValue } from '../errors.ts'

/**
 * The lock is no longer held: it expired before it was renewed, a user released it manually, or its
 * client was closed. Stop the guarded work.
 */
export class LockLostError extends MillraceError {
  readonly code = 'LOCK_LOST'
  /** The name of the lock. */
  readonly lock: string
  /** The token of this lock. The next holder has a larger one. */
  readonly token: number

  constructor(lock: string, token: number, options?: ErrorOptions) {
    super(
      `lock ${describeValue(lock)} with token ${token} is lost, and another process may have it. Stop the work that it guards, and reject writes with older tokens. If the process was paused, choose a longer \`ttl\`.`,
      options,
    )
    this.lock = lock
    this.token = token
  }
}

/** The lock did not become free within the time set by the `wait` option. */
export class LockWaitError extends MillraceError {
  readonly code = 'LOCK_WAIT'
  /** The name of the lock. */
  readonly lock: string
  /** The `wait` option, in milliseconds. */
  readonly waitMs: number

  constructor(lock: string, waitMs: number) {
    super(
      `lock ${describeValue(lock)} was not free within ${waitMs} ms. Pass a longer \`wait\`, or see who holds it with mill.locks.list().`,
    )
    this.lock = lock
    this.waitMs = waitMs
  }
}

recogniseInAllCopies({ LockLostError, LockWaitError })
