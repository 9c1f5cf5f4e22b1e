import type { Clock } from '../core/time/clock.ts'
import { dateFrom } from '../core/time/instant-text.ts'
import type { DurationInput } from '../core/time/duration.ts'
import { checkLeaseDuration } from '../core/time/duration.ts'
import { isOutage, withRetries } from '../database/connections/with-retries.ts'
import type { RetryOptions } from '../database/connections/with-retries.ts'
import { LockLostError } from './lock-errors.ts'
import type { RenewableLock, LockRenewal } from './lock-renewal.ts'

/**
 * A distributed lock that this process holds until it is released or lost.
 *
 * A process can be suspended for longer than the lock's `ttl`, and resume without knowing that
 * another process has the lock. So pass `signal` to the guarded work, store `token` with the data,
 * and reject writes with a lower token.
 *
 * @example
 * ```ts
 * await using lock = await mill.tryLock('nightly report', { ttl: '30s' })
 * if (lock !== null) {
 *   const controller = new AbortController()
 *   setTimeout(() => controller.abort(new Error('timed out')), 60_000).unref()
 *   lock.signal.addEventListener('abort', () => controller.abort(lock.signal.reason))
 *   await writeReport({ token: lock.token, signal: controller.signal })
 * }
 * ```
 */
export interface Lock extends AsyncDisposable {
  readonly name: string
  /**
   * The fencing token: an integer far below 2^53. Each holder's token is greater than those of all
   * earlier holders of this name.
   */
  readonly token: number
  /**
   * Aborts with `LockLostError` when the lock is lost or its client is closed. Releasing the lock
   * does not abort it.
   */
  readonly signal: AbortSignal
  /** When the lock expires if it is not renewed, by the database's clock. */
  readonly expiresAt: Date
  /**
   * Renews the lock now, for its `ttl` or for a new one, which later renewals keep. Never shortens
   * it.
   *
   * Returns false if the lock was lost; a lock that has expired is lost even if no other process
   * took it. Throws `InvalidOptionError`, and `DatabaseError` if the database cannot be reached
   * until the lock expires.
   */
  renew(ttl?: DurationInput): Promise<boolean>
  /**
   * Releases the lock, and wakes the next waiter. Returns false if the lock was already lost.
   *
   * Throws `DatabaseError` if the database cannot be reached until the lock expires. The end of an
   * `await using` block does not throw; the lock then simply expires.
   */
  release(): Promise<boolean>
}

/** A lock that the database has granted to this client. */
export interface Acquired {
  readonly name: string
  readonly holder: string
  readonly token: number
  readonly expiresAt: number
  readonly ttlMs: number
  readonly renews: boolean
}

export interface LockContext {
  readonly clock: Clock
  readonly renewal: LockRenewal
  /** Releases locks in the database, and returns the holders that still had theirs. */
  readonly release: (locks: readonly RenewableLock[]) => Promise<ReadonlySet<string>>
  /** Called once, when the lock is released or lost. */
  readonly onEnd: (lock: HeldLock, isLost: boolean) => void
}

/** A lock with what its client needs to renew and release it. */
export interface HeldLock extends Lock, RenewableLock {
  /**
   * Ends the lock for its user because the client closes, or its workflow is suspended. The client
   * releases it in the database. `onUnused` is called when the user releases it too.
   */
  abandon(cause: unknown, onUnused?: () => void): void
}

// A failed login may be permanent, and the caller must not wait for a long lock to expire.
const RETRY_LOGIN_MS = 10_000

export function createLock(acquired: Acquired, context: LockContext): HeldLock {
  const lock = new OwnLock(acquired, context)
  context.renewal.add(lock)
  return lock
}

class OwnLock implements HeldLock {
  readonly name: string
  readonly holder: string
  readonly token: number
  readonly renews: boolean
  ttlMs: number
  renewAt: number
  endsAt: number
  readonly #context: LockContext
  readonly #lost = new AbortController()
  #hasEnded = false
  #onUnused: (() => void) | undefined
  #releasing: Promise<boolean> | undefined

  constructor(acquired: Acquired, context: LockContext) {
    this.name = acquired.name
    this.holder = acquired.holder
    this.token = acquired.token
    this.renews = acquired.renews
    this.ttlMs = acquired.ttlMs
    this.endsAt = acquired.expiresAt
    this.renewAt = acquired.expiresAt - (acquired.ttlMs * 2) / 3
    this.#context = context
  }

  get signal(): AbortSignal {
    return this.#lost.signal
  }

  get expiresAt(): Date {
    return dateFrom(this.endsAt)
  }

  async renew(ttl?: DurationInput): Promise<boolean> {
    const ttlMs = ttl === undefined ? this.ttlMs : checkLeaseDuration('ttl', ttl)
    if (this.#hasEnded) return false
    this.ttlMs = ttlMs
    const { renewal } = this.#context
    return withRetries(this.#retryOptions(), () => renewal.renew(this, ttlMs))
  }

  release(): Promise<boolean> {
    this.#releasing ??= this.#release()
    return this.#releasing
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release().catch(() => false)
  }

  lose(cause?: unknown): void {
    this.#end(true, cause === undefined ? {} : { cause })
  }

  abandon(cause: unknown, onUnused?: () => void): void {
    this.#onUnused = onUnused
    if (!this.#hasEnded) this.#end(true, { cause })
  }

  #end(isLost: boolean, options: ErrorOptions = {}): void {
    this.#hasEnded = true
    this.#context.renewal.remove(this)
    this.#context.onEnd(this, isLost)
    if (isLost) this.#lost.abort(new LockLostError(this.name, this.token, options))
  }

  #retryOptions(): RetryOptions {
    const { clock } = this.#context
    const retryLoginUntil = clock.now() + RETRY_LOGIN_MS
    return {
      clock,
      isTransient: isOutage,
      until: ({ retryable }) => (retryable ? this.endsAt : Math.min(this.endsAt, retryLoginUntil)),
    }
  }

  async #release(): Promise<boolean> {
    this.#onUnused?.()
    if (this.#hasEnded) return false
    const { clock, release } = this.#context
    this.#end(false)
    return withRetries(this.#retryOptions(), async (isUncertain) => {
      const released = await release([this])
      // No other client can take the lock before it expires. So if this attempt releases nothing,
      // an earlier one did, and its response was lost.
      return released.has(this.holder) || (isUncertain && clock.now() < this.endsAt)
    })
  }
}
