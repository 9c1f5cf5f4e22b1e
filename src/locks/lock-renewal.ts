import type { Clock } from '../core/time/clock.ts'
import { runDetached } from '../core/async/run-detached.ts'
import { createSleeper, wait } from '../core/async/wait.ts'
import type { Lane } from '../database/connections/executor.ts'
import { clientError } from '../errors.ts'
import { heldLocks, renewLocks } from './lock-statements.ts'
import type { HeldLockRow } from './lock-statements.ts'

/**
 * Renews the locks that this client holds, each after a third of its `ttl`. One statement renews
 * all that are due. It uses the connection that renews leases.
 *
 * A lock that expires is lost, even if no other client takes it. A timer notifies its holder, not
 * the statement, which may hang. It fires a little early, by as much as the clock may be behind.
 */
export interface LockRenewal {
  add(lock: RenewableLock): void
  /** Call it when the lock was released or has expired. */
  remove(lock: RenewableLock): void
  /** Renews the lock now. Returns whether it was still held. */
  renew(lock: RenewableLock, ttlMs: number): Promise<boolean>
  /**
   * A user released a lock of this name manually: checks whether it was the one that is held here.
   */
  check(name: string): void
  /** Resolves when no renewal is in progress. Call it when there are no locks any more. */
  idle(): Promise<void>
}

/** A lock that this client holds, as far as it knows. */
export interface RenewableLock {
  readonly name: string
  readonly holder: string
  readonly renews: boolean
  ttlMs: number
  /** When the lock expires, by the database's clock. */
  endsAt: number
  renewAt: number
  /** Notifies the holder that the lock is lost. */
  lose(cause?: unknown): void
}

export interface LockRenewalOptions {
  readonly clock: Clock
  readonly lane: () => Lane
  /** How far the clock may be behind, in milliseconds. */
  readonly errorMs: () => number
  /**
   * How often the clock has jumped. After a jump the clock is set before any lock is declared lost.
   */
  readonly clockJumps: () => number
  /** On an embedded database a renewal waits for open transactions, so a late one is no outage. */
  readonly isEmbedded?: boolean
  /** Called after each renewal that succeeded. */
  readonly onRenewed: () => void
  /** Called after each failure. The renewal is tried again. */
  readonly onFailure: (error: unknown) => void
}

const RETRY_DELAY_MS = 1_000
// Renews locks that are almost due with those that are due: within this fraction of their `ttl`.
const EARLY_RENEWAL_FRACTION = 0.05
// Wakes up this often while a lock is held, because timers fire late after the machine was
// suspended.
const MAX_SLEEP_MS = 1_000
// A row is skipped while another statement has it locked, which takes a moment.
const MAX_SKIPPED_ATTEMPTS = 10
const SKIPPED_PAUSE_MS = 20

export function createLockRenewal(options: LockRenewalOptions): LockRenewal {
  const { clock, lane } = options
  const sleeper = createSleeper(clock)
  const held = new Set<RenewableLock>()
  const maybeReleased = new Set<RenewableLock>()
  let running: Promise<void> | undefined
  let nextEnd = Number.POSITIVE_INFINITY
  let cancelTimer: (() => void) | undefined
  let knownJumps = options.clockJumps()
  let mustSetClock = false
  /** The requests since the last one that succeeded: when the first was sent, and the latest error. */
  let unanswered: { readonly since: number; error?: unknown } | undefined

  async function run(): Promise<void> {
    while (held.size > 0) {
      watchNextEnd()
      const nextRenewal = soonest((each) => (each.renews ? each.renewAt : Number.POSITIVE_INFINITY))
      await sleeper.sleep(Math.min(nextRenewal - clock.now(), MAX_SLEEP_MS))
      await setClockAfterJump()
      await checkReleased()
      await renewDue()
    }
    running = undefined
    unanswered = undefined
  }

  /**
   * If the machine was suspended, its clock stood still, and locks have expired by the clocks of
   * others.
   */
  async function setClockAfterJump(): Promise<void> {
    if (options.clockJumps() !== knownJumps) mustSetClock = true
    knownJumps = options.clockJumps()
    if (!mustSetClock) return
    try {
      await request(lane().ready())
      mustSetClock = false
      loseEnded()
      for (const each of held) if (each.renews) each.renewAt = clock.now()
    } catch (error) {
      options.onFailure(error)
    }
  }

  async function checkReleased(): Promise<void> {
    const toCheck = [...maybeReleased].filter((each) => held.has(each))
    maybeReleased.clear()
    if (toCheck.length === 0) return
    try {
      loseUnlessFound(toCheck, await request(lane().run(heldLocks, { locks: jsonOf(toCheck) })))
    } catch (error) {
      options.onFailure(error)
    }
  }

  async function renewDue(): Promise<void> {
    const now = clock.now()
    const due = [...held].filter(
      (each) => each.renews && each.renewAt - each.ttlMs * EARLY_RENEWAL_FRACTION <= now,
    )
    if (due.length === 0) return
    for (const each of due) each.renewAt = now + Math.min(RETRY_DELAY_MS, each.ttlMs / 3)
    try {
      const rows = await request(lane().run(renewLocks, { locks: jsonOf(due) }))
      const missing = applyRenewals(due, rows)
      if (missing.length > 0)
        loseUnlessFound(missing, await lane().run(heldLocks, { locks: jsonOf(missing) }))
      options.onRenewed()
    } catch (error) {
      options.onFailure(error)
    }
  }

  async function renew(lock: RenewableLock, ttlMs: number): Promise<boolean> {
    for (let tries = 0; tries < MAX_SKIPPED_ATTEMPTS && held.has(lock); tries += 1) {
      const locks = jsonOf([lock], ttlMs)
      const missing = applyRenewals([lock], await lane().run(renewLocks, { locks }))
      if (missing.length === 0) return held.has(lock)
      loseUnlessFound(missing, await lane().run(heldLocks, { locks }))
      await wait(clock, SKIPPED_PAUSE_MS)
    }
    return held.has(lock)
  }

  async function request<T>(response: Promise<T>): Promise<T> {
    const current = (unanswered ??= { since: clock.now() })
    try {
      const result = await response
      unanswered = undefined
      return result
    } catch (error) {
      current.error = error
      throw error
    }
  }

  /** The outage that let a lock expire. Undefined if there was none, for example because this process was blocked. */
  function causeOfExpiry(lock: RenewableLock): unknown {
    if (unanswered === undefined || !lock.renews || options.isEmbedded === true) return undefined
    if (unanswered.error !== undefined) return unanswered.error
    const wasSentLate = unanswered.since >= endOf(lock)
    const isNoticedLate = clock.now() - endOf(lock) > MAX_SLEEP_MS
    if (wasSentLate || isNoticedLate) return undefined
    const facts = { statement: renewLocks.name, retryable: true }
    return clientError('the renewal of the lock got no response', facts)
  }

  /** Sets the new expiry times. Returns the locks that were not renewed. */
  function applyRenewals(
    due: readonly RenewableLock[],
    rows: readonly HeldLockRow[],
  ): readonly RenewableLock[] {
    const ends = new Map(rows.map((row) => [row.holder, row.expires_at]))
    const missing: RenewableLock[] = []
    for (const each of due) {
      const end = ends.get(each.holder)
      if (end === undefined) missing.push(each)
      else {
        // Responses may arrive in another order than the database wrote the renewals.
        each.endsAt = Math.max(each.endsAt, end)
        each.renewAt = each.endsAt - (each.ttlMs * 2) / 3
      }
    }
    watchNextEnd()
    return missing
  }

  /**
   * Of the locks that were not renewed, those that the database still has were skipped, and are
   * tried again. The others are lost.
   */
  function loseUnlessFound(missing: readonly RenewableLock[], rows: readonly HeldLockRow[]): void {
    const found = new Set(rows.map((row) => row.holder))
    for (const each of missing) if (!found.has(each.holder)) lose(each)
  }

  function loseEnded(): void {
    const now = clock.now()
    for (const each of held) if (endOf(each) <= now) lose(each, causeOfExpiry(each))
  }

  function lose(lock: RenewableLock, cause?: unknown): void {
    if (held.delete(lock)) lock.lose(cause)
    if (held.size === 0) sleeper.wake()
  }

  function watchNextEnd(): void {
    cancelTimer?.()
    nextEnd = soonest(endOf)
    if (nextEnd === Number.POSITIVE_INFINITY) return
    cancelTimer = clock.after(nextEnd - clock.now(), () => {
      loseEnded()
      watchNextEnd()
    })
  }

  function soonest(instantOf: (lock: RenewableLock) => number): number {
    let found = Number.POSITIVE_INFINITY
    for (const each of held) found = Math.min(found, instantOf(each))
    return found
  }

  function endOf(lock: RenewableLock): number {
    return lock.endsAt - Math.ceil(options.errorMs())
  }

  return {
    add(lock) {
      held.add(lock)
      // The response may have come after the lock expired. If there is no other lock, nothing is
      // left to do.
      loseEnded()
      if (held.size === 0) return
      if (endOf(lock) < nextEnd) watchNextEnd()
      if (running === undefined) running = runDetached(run)
      else sleeper.wake()
    },
    remove(lock) {
      held.delete(lock)
      if (held.size > 0) return
      watchNextEnd()
      sleeper.wake()
    },
    renew,
    check(name) {
      for (const each of held) if (each.name === name) maybeReleased.add(each)
      if (maybeReleased.size > 0) sleeper.wake()
    },
    async idle() {
      await running
    },
  }
}

function jsonOf(locks: readonly RenewableLock[], ttlMs?: number): string {
  return JSON.stringify(
    locks.map((each) => ({ name: each.name, holder: each.holder, ttl_ms: ttlMs ?? each.ttlMs })),
  )
}
