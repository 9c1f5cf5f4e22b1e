import { onAbort } from '../core/async/signals.ts'
import type { Clock } from '../core/time/clock.ts'
import type { Warn } from '../core/warn.ts'
import type { Notifier } from '../database/notifier/notifier.ts'
import { LockWaitError } from './lock-errors.ts'
import { createLockWaiters } from './lock-waiters.ts'
import type { LockWaiters, TakenRow, Waiter } from './lock-waiters.ts'
import type { LockWaitSettings } from './lock-options.ts'
import type { LockTable } from './lock-table.ts'

/**
 * Makes callers wait for locks until they get them, give up, or the client closes. For each lock
 * that callers of this client wait for there is one `LockWaiters`. A notification of a release
 * wakes it.
 */
export interface LockWaits {
  /**
   * Resolves when the lock was taken for `holder`. Rejects with `LockWaitError`, a signal's
   * reason, or `ClosedError`.
   */
  waitFor(
    settings: LockWaitSettings,
    holder: string,
    signals: readonly AbortSignal[],
  ): Promise<TakenRow>
  /** This client has released the lock. Without notifications, its waiters would learn that only at their next poll. */
  onReleased(name: string): void
  close(): Promise<void>
}

export interface LockWaitsOptions {
  readonly clock: Clock
  readonly table: LockTable
  readonly warn: Warn
  /** How far the clock may be ahead, in milliseconds. */
  readonly aheadMs: () => number
  readonly notifier: () => Notifier
  /** Called when a user released a lock manually; this client may have held it. */
  readonly onUnlocked: (name: string) => void
}

export function createLockWaits(options: LockWaitsOptions): LockWaits {
  const { clock, table } = options
  const byName = new Map<string, LockWaiters>()
  const background = new Set<Promise<unknown>>()
  let notifier: Notifier | undefined
  let unsubscribe: (() => void) | undefined

  function waitersOf(name: string): LockWaiters {
    const existing = byName.get(name)
    if (existing !== undefined) return existing
    const created = createLockWaiters({
      clock,
      warn: options.warn,
      aheadMs: options.aheadMs,
      take: ({ holder, ttlMs }, holders) => table.take({ name, holder, ttlMs }, holders),
      release: ({ holder }) => table.release([{ name, holder }]),
      removeWaiterRows: (holders) => table.leave(name, holders),
      onWaiting: listen,
      isListening: () => notifier?.isListening === true,
      track,
      onEmpty: () => byName.delete(name),
    })
    byName.set(name, created)
    return created
  }

  // Listens only from the first wait on: a client that finds every lock free needs no connection
  // for it.
  function listen(): void {
    if (unsubscribe !== undefined) return
    notifier = options.notifier()
    unsubscribe = notifier.subscribe((hint) => {
      if (hint.type === 'resync') for (const each of byName.values()) each.retryNow()
      if (hint.type !== 'lock' && hint.type !== 'unlock') return
      byName.get(hint.name)?.retryNow()
      if (hint.type === 'unlock') options.onUnlocked(hint.name)
    })
    // The lock may have been released between the first attempt and the start of listening.
    for (const each of byName.values()) each.retryNow()
  }

  // Failures are ignored: a waiter's row that is not refreshed is skipped, and a lock that is not
  // renewed expires.
  function track(work: Promise<unknown>): void {
    const done = work.catch(() => undefined).finally(() => background.delete(done))
    background.add(done)
  }

  return {
    waitFor({ name, ttlMs, waitMs }, holder, signals) {
      return new Promise((resolve, reject) => {
        const waiters = waitersOf(name)
        const waiter: Waiter = {
          holder,
          ttlMs,
          resolve(row) {
            cleanUp()
            resolve(row)
          },
          reject(error) {
            cleanUp()
            reject(error)
          },
        }
        const giveUp = (error: unknown): void => {
          waiters.leave(waiter)
          waiter.reject(error)
        }
        const cancel =
          waitMs === null
            ? undefined
            : clock.after(waitMs, () => giveUp(new LockWaitError(name, waitMs)))
        const cleanUp = (): void => {
          cancel?.()
          unlisten()
        }
        const unlisten = onAbort(signals, giveUp)
        waiters.join(waiter)
      })
    },
    onReleased(name) {
      if (notifier?.isListening !== true) byName.get(name)?.retryNow()
    },
    async close() {
      unsubscribe?.()
      await Promise.all([...byName.values()].map((each) => each.close()))
      await Promise.all(background)
    },
  }
}
