import type { Clock } from '../../core/time/clock.ts'
import { notice } from '../../core/contracts/telemetry.ts'
import type { Origin } from '../../core/contracts/telemetry.ts'
import type { Engine, Session } from '../database.ts'
import { createConnectionBudget, MIN_CONNECTIONS } from './connection-budget.ts'
import type { ConnectionBudget, Permit } from './connection-budget.ts'
import { IDLE_SWEEPS } from './idle-lanes.ts'

/**
 * The sessions on which the application's SQL runs beside ours: one for each open transaction of a handler or
 * a consumer. They do not have our planner settings, so only queries that are `isPinned` may be prepared.
 */
export interface SharedSessions {
  /**
   * Waits while the budget is used up. Rejects with the reason of the signal. `groups` are those whose transactions may
   * all block together, innermost first: a member, and its node. Each leaves one session to the others.
   */
  acquire(signal: AbortSignal, holdsLock?: boolean, groups?: readonly object[]): Promise<Session>
  /** The members that have had a worker or consumer. A single one may use all sessions. */
  readonly members: Set<string>
  release(session: Session, isReusable: boolean): void
  readonly isAnyBusy: boolean
  /** Closes the sessions that have been idle for some sweeps. */
  sweep(): void
  closeIdle(): Promise<void>
}

// Statements of the application may take long.
const STATEMENT_TIMEOUT_MS = 600_000
const LOST_CHECK_INTERVAL_MS = 1_000
const WARN_DELAY_MS = 1_000
const WARN_INTERVAL_MS = 600_000

const WAIT_WARNING =
  'a transaction has waited a second for a connection. ' +
  'Up to `connections` − 3 transactions are open at once: raise `connections`, or lower `concurrency`.'

export interface SharedSessionsOptions {
  readonly engine: Engine
  readonly prepare: boolean
  readonly clock: Clock
  readonly origin: Origin
  readonly onConnected?: () => void
}

export function createSharedSessions(
  { engine, prepare, clock, origin, onConnected }: SharedSessionsOptions,
  budget: ConnectionBudget,
): SharedSessions {
  const permits = new Map<Session, Permit>()
  // The last one is reused first, so that the others get old enough to be closed.
  let idle: { readonly session: Session; readonly since: number }[] = []
  // Each with whether its run holds a lock.
  const waiters = new Map<(session: Session | Promise<Session>) => void, boolean>()
  const members = new Set<string>()
  const groupBudgets = new WeakMap<object, ConnectionBudget>()
  const groupPermits = new Map<Session, readonly Permit[]>()
  let waiting = 0
  let cancelLostCheck: (() => void) | undefined
  let sweeps = 0
  let warnedAt = Number.NEGATIVE_INFINITY

  const acquire: SharedSessions['acquire'] = async (signal, holdsLock = false, groups = []) => {
    // The open transactions may be waiting for a run that holds a lock.
    if (budget.max === null || members.size < 2 || holdsLock) return acquireAny(signal, holdsLock)
    const taken: Permit[] = []
    try {
      for (const [index, group] of groups.entries()) {
        const max = Math.max(MIN_CONNECTIONS, budget.max - groups.length + index)
        const own = groupBudgets.get(group) ?? createConnectionBudget(max)
        groupBudgets.set(group, own)
        taken.push(own.tryAcquire() ?? (await watchWait(own.acquire(signal))))
      }
      const session = await acquireAny(signal, holdsLock)
      groupPermits.set(session, taken)
      return session
    } catch (error) {
      for (const permit of taken) permit.release()
      throw error
    }
  }

  function leaveGroups(session: Session): void {
    for (const permit of groupPermits.get(session) ?? []) permit.release()
    groupPermits.delete(session)
  }

  async function acquireAny(signal: AbortSignal, holdsLock: boolean): Promise<Session> {
    for (let last = idle.pop(); last !== undefined; last = idle.pop()) {
      permits.get(last.session)?.keep()
      if (!last.session.isLost && last.session.isRetired !== true) return last.session
      void close(last.session)
    }
    const permit = budget.tryAcquire()
    return permit === undefined ? watchWait(wait(signal, holdsLock)) : connect(permit)
  }

  async function watchWait<T>(result: Promise<T>): Promise<T> {
    waiting += 1
    const cancelWarning = clock.after(WARN_DELAY_MS, warn)
    cancelLostCheck ??= clock.after(LOST_CHECK_INTERVAL_MS, reclaimLost)
    try {
      return await result
    } finally {
      cancelWarning()
      if (--waiting === 0) {
        cancelLostCheck?.()
        cancelLostCheck = undefined
      }
    }
  }

  /** The function of a transaction may hang for ever after the server has ended its session. */
  function reclaimLost(): void {
    cancelLostCheck = clock.after(LOST_CHECK_INTERVAL_MS, reclaimLost)
    for (const [session, permit] of permits) {
      if (!session.isLost || idle.some((each) => each.session === session)) continue
      permits.delete(session)
      leaveGroups(session)
      session.destroy()
      passOn(permit)
    }
  }

  /**
   * For the permit of a transaction that was cut off. It may have been waiting for a lock whose holder waits here. That
   * one goes first, or the next transaction could deadlock with it too.
   */
  function passOn(permit: Permit): void {
    const [take] = [...waiters].find(([, holdsLock]) => holdsLock) ?? []
    if (take === undefined) permit.release()
    else take(connect(permit))
  }

  function warn(): void {
    if (clock.elapsed() - warnedAt < WARN_INTERVAL_MS) return
    warnedAt = clock.elapsed()
    const facts = { connections: budget.max, waiting }
    notice({ origin, level: 'warn', message: WAIT_WARNING, facts })
  }

  /** Until a permit is free or a transaction hands its session over, which saves a new connection. */
  function wait(signal: AbortSignal, holdsLock: boolean): Promise<Session> {
    return new Promise((resolve, reject) => {
      const cancel = new AbortController()
      function abort(): void {
        waiters.delete(take)
        cancel.abort(signal.reason)
        reject(signal.reason)
      }
      function take(session: Session | Promise<Session>): void {
        waiters.delete(take)
        resolve(session)
        cancel.abort()
      }
      signal.throwIfAborted()
      signal.addEventListener('abort', abort, { once: true })
      waiters.set(take, holdsLock)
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
      onConnected?.()
      return session
    } catch (error) {
      permit.release()
      throw error
    }
  }

  async function close(
    session: Session,
    free = (permit: Permit): void => permit.release(),
  ): Promise<void> {
    const permit = permits.get(session)
    permits.delete(session)
    idle = idle.filter((each) => each.session !== session)
    // It may be closed already.
    await session.close().catch(() => undefined)
    if (permit !== undefined) free(permit)
  }

  return {
    acquire,
    members,
    release(session, isReusable) {
      leaveGroups(session)
      const [waiter] = waiters.keys()
      if (!isReusable || session.isLost || session.isRetired === true) void close(session, passOn)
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
