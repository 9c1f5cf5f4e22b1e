import type { Clock } from '../../core/time/clock.ts'
import { notice } from '../../core/contracts/telemetry.ts'
import type { Origin } from '../../core/contracts/telemetry.ts'
import type { Engine, Session } from '../database.ts'
import type { ConnectionBudget, Permit } from './connection-budget.ts'
import { IDLE_SWEEPS } from './idle-lanes.ts'

/**
 * The sessions on which the application's SQL runs beside ours: one for each open transaction of a handler or
 * a consumer. They do not have our planner settings, so only queries that are `isPinned` may be prepared.
 */
export interface SharedSessions {
  /** Waits while the budget is used up. Rejects with the reason of the signal. */
  acquire(signal: AbortSignal): Promise<Session>
  release(session: Session, isReusable: boolean): void
  readonly isAnyBusy: boolean
  /** Closes the sessions that have been idle for some sweeps. */
  sweep(): void
  closeIdle(): Promise<void>
}

// Statements of the application may take long.
const STATEMENT_TIMEOUT_MS = 600_000
const WARN_DELAY_MS = 1_000
const WARN_INTERVAL_MS = 600_000

const WAIT_WARNING =
  'a transaction has waited a second for a connection, which counts towards the timeout of its job. ' +
  'Up to `connections` − 3 transactions are open at once: raise `connections`, or lower `concurrency`.'

export interface SharedSessionsOptions {
  readonly engine: Engine
  readonly prepare: boolean
  readonly clock: Clock
  readonly origin: Origin
}

export function createSharedSessions(
  { engine, prepare, clock, origin }: SharedSessionsOptions,
  budget: ConnectionBudget,
): SharedSessions {
  const permits = new Map<Session, Permit>()
  // The last one is reused first, so that the others get old enough to be closed.
  let idle: { readonly session: Session; readonly since: number }[] = []
  const waiters = new Set<(session: Session) => void>()
  let sweeps = 0
  let warnedAt = Number.NEGATIVE_INFINITY

  async function acquire(signal: AbortSignal): Promise<Session> {
    for (let last = idle.pop(); last !== undefined; last = idle.pop()) {
      permits.get(last.session)?.keep()
      if (!last.session.isLost) return last.session
      void close(last.session)
    }
    const permit = budget.tryAcquire()
    if (permit !== undefined) return connect(permit)
    const cancelWarning = clock.after(WARN_DELAY_MS, warn)
    return wait(signal).finally(cancelWarning)
  }

  function warn(): void {
    if (clock.elapsed() - warnedAt < WARN_INTERVAL_MS) return
    warnedAt = clock.elapsed()
    const facts = { connections: budget.max, waiting: waiters.size }
    notice({ origin, level: 'warn', message: WAIT_WARNING, facts })
  }

  /** Until a permit is free or a transaction hands its session over, which saves a new connection. */
  function wait(signal: AbortSignal): Promise<Session> {
    return new Promise((resolve, reject) => {
      const cancel = new AbortController()
      function abort(): void {
        waiters.delete(take)
        cancel.abort(signal.reason)
        reject(signal.reason)
      }
      function take(session: Session): void {
        waiters.delete(take)
        resolve(session)
        cancel.abort()
      }
      signal.throwIfAborted()
      signal.addEventListener('abort', abort, { once: true })
      waiters.add(take)
      budget
        .acquire(cancel.signal)
        .finally(() => signal.removeEventListener('abort', abort))
        .then((permit) => (waiters.delete(take) ? resolve(connect(permit)) : permit.release()))
        // It rejects only after `take` or `abort` has settled this promise.
        .catch(() => undefined)
    })
  }

  async function connect(permit: Permit): Promise<Session> {
    try {
      const session = await engine.connect({
        purpose: 'transaction',
        timeoutMs: STATEMENT_TIMEOUT_MS,
        prepare,
        isShared: true,
        isPipelined: true,
      })
      permits.set(session, permit)
      return session
    } catch (error) {
      permit.release()
      throw error
    }
  }

  async function close(session: Session): Promise<void> {
    const permit = permits.get(session)
    permits.delete(session)
    idle = idle.filter((each) => each.session !== session)
    // It may be closed already.
    await session.close().catch(() => undefined)
    permit?.release()
  }

  return {
    acquire,
    release(session, isReusable) {
      const [waiter] = waiters
      if (!isReusable || session.isLost) void close(session)
      else if (waiter !== undefined) waiter(session)
      else {
        idle.push({ session, since: sweeps })
        permits.get(session)?.offer(() => void close(session))
      }
    },
    get isAnyBusy() {
      return permits.size > idle.length
    },
    sweep() {
      sweeps += 1
      for (const { session, since } of idle) if (sweeps - since >= IDLE_SWEEPS) void close(session)
    },
    async closeIdle() {
      await Promise.all(idle.map(({ session }) => close(session)))
    },
  }
}
