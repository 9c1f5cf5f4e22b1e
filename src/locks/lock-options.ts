import { checkBoolean, checkOptions } from '../core/options.ts'
import type { DurationInput } from '../core/time/duration.ts'
import { checkLeaseDuration, checkDuration } from '../core/time/duration.ts'
import { checkName } from '../core/names.ts'

/** Options for `mill.tryLock`. */
export interface LockOptions {
  /**
   * How long the lock lasts unless it is renewed, and so how long others wait if this process dies.
   * Choose a value above the longest pause that you expect, for example from garbage collection or
   * a suspended container.
   */
  ttl: DurationInput
  /**
   * Whether to renew the lock automatically, after each third of its `ttl`, until it is released.
   * Default: `true`.
   */
  renew?: boolean | undefined
}

/** Options for `mill.lock` and `mill.withLock`. */
export interface LockWaitOptions extends LockOptions {
  /** How long to wait for the lock before rejecting with `LockWaitError`. Default: no limit. */
  wait?: DurationInput | undefined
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
  checkBoolean('renew', renew, 'expected true or false')
  // A lock that is not renewed may be as short as the caller likes: some need only its token.
  const ttlMs = renew ? checkLeaseDuration('ttl', ttl) : checkDuration('ttl', ttl)
  return { name: checkName('lock', name), ttlMs, renews: renew }
}
