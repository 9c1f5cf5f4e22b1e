import type { Duration } from '../core/time/duration.ts'
import { checkLeaseDuration, checkDuration } from '../core/time/duration.ts'
import { checkName, checkOptions } from '../core/names.ts'
import { InvalidOptionError } from '../errors.ts'

/** Options of `mill.tryLock`. */
export interface LockOptions {
  /**
   * How long the lock lasts if it is not renewed. Others wait this long if the process dies. Choose
   * more than the longest pause that you expect, as for garbage collection or a suspended
   * container.
   */
  ttl: Duration
  /** Renew the lock at a third of its `ttl` until it is released. Default true. */
  renew?: boolean | undefined
}

/** Options of `mill.lock` and `mill.withLock`. */
export interface LockWaitOptions extends LockOptions {
  /**
   * How long to wait for the lock; then the call rejects with `LockWaitError`. Default: no limit.
   */
  wait?: Duration | undefined
  /**
   * Stops waiting, and rejects with the signal's reason. It does not release a lock that was taken.
   */
  signal?: AbortSignal | undefined
}

export interface LockSettings {
  readonly name: string
  readonly ttlMs: number
  readonly renews: boolean
}

export interface LockWaitSettings extends LockSettings {
  readonly waitMs: number | null
  readonly signal: AbortSignal | undefined
}

/** Throws `InvalidNameError` and `InvalidOptionError`. */
export function lockSettings(where: string, name: string, options: LockOptions): LockSettings {
  checkOptions(where, options, ['ttl', 'renew'])
  return settingsOf(name, options)
}

/** As `lockSettings`, for methods that wait. */
export function lockWaitSettings(
  where: string,
  name: string,
  options: LockWaitOptions,
): LockWaitSettings {
  checkOptions(where, options, ['ttl', 'renew', 'wait', 'signal'])
  const { wait, signal } = options
  return {
    ...settingsOf(name, options),
    waitMs: wait === undefined ? null : checkDuration('wait', wait),
    signal,
  }
}

function settingsOf(name: string, { ttl, renew = true }: LockOptions): LockSettings {
  if (typeof renew !== 'boolean') {
    throw new InvalidOptionError('renew', renew, 'expected true or false')
  }
  // A lock that is not renewed may be as short as the caller likes: some need only its token.
  const ttlMs = renew ? checkLeaseDuration('ttl', ttl) : checkDuration('ttl', ttl)
  return { name: checkName('lock', name), ttlMs, renews: renew }
}
