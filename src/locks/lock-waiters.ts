import type { Clock } from '../core/time/clock.ts'
import { runDetached } from '../core/async/run-detached.ts'
import { createSleeper } from '../core/async/wait.ts'
import type { Warn } from '../core/warn.ts'
import { ClosedError, DatabaseError } from '../errors.ts'
import type { TakeRow } from './lock-statements.ts'
import { isOutage, isRetryableOrClientError } from '../database/connections/with-retries.ts'
import { reportOutage } from '../database/connections/outage-log.ts'

/**
 * The callers of this client that wait for one lock, in the order of their calls. Each has a row in
 * `lock_waiters`, which all clients see. Only the first one tries to take the lock: when a
 * notification says that it was released, when it expires, when this client's turn
 * has come, and every two seconds to keep the rows fresh.
 *
 * A row that is not fresh is skipped (`take_lock`). So a client that dies while it waits blocks no
 * other.
 */
export interface LockWaiters {
  /** Starts to wait. `waiter.resolve` is called once the lock is taken for it. */
  join(waiter: Waiter): void
  /** Gives up. If an attempt is in flight and takes the lock, it is released again. */
  leave(waiter: Waiter): void
  /** Tries again now, because the lock may have become free. */
  retryNow(): void
  /** Rejects all waiters, and resolves when no attempt is in flight. */
  close(): Promise<void>
}

export interface Waiter {
  readonly holder: string
  readonly ttlMs: number
  readonly resolve: (row: TakenRow) => void
  readonly reject: (error: unknown) => void
}

/** The row of an attempt that took the lock. */
export interface TakenRow {
  readonly token: number
  readonly expires_at: number
}

export interface LockWaitersOptions {
  readonly clock: Clock
  readonly warn: Warn
  /** Tries to take the lock for this waiter, and writes the rows of `holders`. */
  readonly take: (waiter: Waiter, holders: readonly string[]) => Promise<TakeRow>
  readonly release: (waiter: Waiter) => Promise<unknown>
  readonly removeWaiterRows: (holders: readonly string[]) => Promise<unknown>
  /** How far the clock may be ahead, in milliseconds. */
  readonly aheadMs: () => number
  /** Called when a caller has to wait: from then on notifications are useful. */
  readonly onWaiting: () => void
  readonly isListening: () => boolean
  /** For work in the background whose failure does not matter. */
  readonly track: (work: Promise<unknown>) => void
  /** Called when the last waiter has gone. */
  readonly onEmpty: () => void
}

/**
 * For each waiter before it, at most eight, a waiter may take a free lock this much later. As in
 * `take_lock`.
 */
const DELAY_PER_WAITER_MS = 500
const MAX_COUNTED_WAITERS = 8
/**
 * The longest pause between two attempts: other clients skip a waiter that they have not seen for
 * five seconds.
 */
const HEARTBEAT_INTERVAL_MS = 2_000
// How often an attempt rewrites the rows of all waiters. If each one did, a line of waiters would cost its square.
const REFRESH_INTERVAL_MS = 1_000
// Without notifications the first waiter polls more often than those behind it.
const FIRST_WAITER_POLL_INTERVAL_MS = 200
const POLL_INTERVAL_MS = 1_000
const OVERDUE_POLL_INTERVAL_MS = 200
const RETRY_DELAY_MS = 1_000

export function createLockWaiters(options: LockWaitersOptions): LockWaiters {
  const { clock, release, removeWaiterRows, track } = options
  const waiters: Waiter[] = []
  // Waiters that may have the lock already, because the response of an attempt was lost.
  const uncertain = new Set<Waiter>()
  // Waiters that have no row yet.
  const unwritten = new Set<Waiter>()
  const sleeper = createSleeper(clock)
  let refreshedAt = Number.NEGATIVE_INFINITY
  let hasConnected = false
  let running: Promise<void> | undefined

  async function run(): Promise<void> {
    // Callers of the same tick are written with one statement.
    await Promise.resolve()
    while (waiters.length > 0) {
      const [first] = waiters
      if (first === undefined) break
      const pause = await takeFor(first)
      if (pause > 0 && waiters.length > 0) await sleeper.sleep(pause)
    }
    running = undefined
    options.onEmpty()
  }

  /** Tries to take the lock for the first waiter. Returns the pause until the next attempt. */
  async function takeFor(first: Waiter): Promise<number> {
    try {
      const row = await attempt(first)
      hasConnected = true
      uncertain.delete(first)
      if (!isTaken(row)) return pauseAfter(row)
      if (remove(first)) first.resolve(row)
      else track(release(first))
      return 0
    } catch (error) {
      onLostResponse(first, error)
      // A login that fails at the first attempt is reported at once, as for any other call.
      if (isRetryableOrClientError(error) || (hasConnected && isOutage(error))) {
        if (!reportOutage(error))
          options.warn('a lock could not be requested. Millrace tries again.', {
            error: String(error),
          })
        return RETRY_DELAY_MS
      }
      rejectAll(error)
      return 0
    }
  }

  async function attempt(first: Waiter): Promise<TakeRow> {
    // Rows age by the shared clock, which can also jump back.
    const now = clock.now()
    const isRefresh = Math.abs(now - refreshedAt) >= REFRESH_INTERVAL_MS
    const written = [...(isRefresh ? waiters : unwritten)]
    const row = await options.take(
      first,
      written.map(({ holder }) => holder),
    )
    for (const each of written) unwritten.delete(each)
    if (isRefresh) refreshedAt = now
    return row
  }

  function onLostResponse(first: Waiter, error: unknown): void {
    if (!(error instanceof DatabaseError) || !error.outcomeUnknown) return
    if (waiters.includes(first)) uncertain.add(first)
    else track(release(first))
  }

  function pauseAfter({ held_until: heldUntil, ahead }: TakeRow): number {
    options.onWaiting()
    const maxPauseMs = options.isListening()
      ? HEARTBEAT_INTERVAL_MS
      : ahead === 0
        ? FIRST_WAITER_POLL_INTERVAL_MS
        : POLL_INTERVAL_MS
    const delayMs = Math.min(ahead, MAX_COUNTED_WAITERS) * DELAY_PER_WAITER_MS
    const turn = (heldUntil ?? clock.now()) + Math.ceil(options.aheadMs()) + delayMs
    const left = turn - clock.now()
    return Math.min(maxPauseMs, left > 0 ? left : OVERDUE_POLL_INTERVAL_MS)
  }

  function remove(waiter: Waiter): boolean {
    const index = waiters.indexOf(waiter)
    if (index === -1) return false
    waiters.splice(index, 1)
    unwritten.delete(waiter)
    return true
  }

  function rejectAll(error: unknown): void {
    const all = waiters.splice(0)
    unwritten.clear()
    if (all.length > 0) track(removeWaiterRows(all.map(({ holder }) => holder)))
    for (const each of all) {
      if (uncertain.has(each)) track(release(each))
      each.reject(error)
    }
  }

  return {
    join(waiter) {
      waiters.push(waiter)
      unwritten.add(waiter)
      if (running === undefined) running = runDetached(run)
      else sleeper.wake()
    },
    leave(waiter) {
      if (!remove(waiter)) return
      track(removeWaiterRows([waiter.holder]))
      if (uncertain.has(waiter)) track(release(waiter))
      sleeper.wake()
    },
    retryNow: sleeper.wake,
    async close() {
      rejectAll(new ClosedError())
      sleeper.wake()
      await running
    },
  }
}

function isTaken(row: TakeRow): row is TakeRow & TakenRow {
  return row.token !== null && row.expires_at !== null
}
