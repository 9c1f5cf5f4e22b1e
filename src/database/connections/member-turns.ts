import { setTimeout as pause } from 'node:timers/promises'
import type { Clock } from '../../core/time/clock.ts'
import { DatabaseError } from '../../errors.ts'
import { createMutex } from '../drivers/mutex.ts'
import { LOCK_TIMEOUT_MS } from './lock-timeout.ts'
import { isLockTimeout, isPendingCommit } from './with-retries.ts'

/**
 * Sends the calls of one member to one shared lane, one at a time and in order. So a member has at most one call in
 * the lane's queue. After a lock timeout the member waits here, without the connection, and tries again until
 * `maxWaitMs` has passed since the call.
 */
export type TakeTurn = <T>(send: () => Promise<T>, maxWaitMs: () => number) => Promise<T>

const MAX_BACKOFF_FACTOR = 10
const MAX_BACKOFF_MS = 5_000

/** When `signal` aborts, a call that waits for a lock rejects. */
export function createMemberTurns(clock: Clock, signal: AbortSignal): TakeTurn {
  const runExclusive = createMutex()
  let calls = 0
  let failedConnect: { readonly lastCall: number; readonly error: DatabaseError } | undefined
  // The backoff is on the machine's timers, like the lock timeout that causes it.
  let locked:
    | { readonly count: number; readonly backoff: Promise<void>; readonly error: unknown }
    | undefined

  /** In proportion to the attempt, which includes the lane's queue: many locked members each retry less often. */
  function backOff(attemptMs: number, error: unknown): void {
    const count = (locked?.count ?? 0) + 1
    const factor = Math.min(MAX_BACKOFF_FACTOR, 2 ** (count - 2))
    const backoffMs = Math.min(MAX_BACKOFF_MS, factor * Math.max(LOCK_TIMEOUT_MS, attemptMs))
    const backoff = pause(backoffMs, undefined, { signal }).catch(() => undefined)
    locked = { count, backoff, error }
  }

  return (send, maxWaitMs) => {
    const call = ++calls
    const calledAt = clock.elapsed()
    return runExclusive(async () => {
      // Otherwise each waiting call would take a connect timeout of its own.
      if (failedConnect !== undefined && call <= failedConnect.lastCall) throw failedConnect.error
      for (;;) {
        if (locked !== undefined) {
          await locked.backoff
          if (signal.aborted) throw locked.error
        }
        const startedAt = clock.elapsed()
        try {
          const result = await send()
          locked = undefined
          return result
        } catch (error) {
          if (error instanceof DatabaseError && error.unsent && error.statement === null)
            failedConnect = { lastCall: calls, error }
          if (!isLockTimeout(error) || isPendingCommit(error)) throw error
          backOff(clock.elapsed() - startedAt, error)
          if (clock.elapsed() - calledAt >= maxWaitMs()) throw error
        }
      }
    })
  }
}
