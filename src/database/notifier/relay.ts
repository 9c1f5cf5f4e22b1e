import { runDetached } from '../../core/async/run-detached.ts'
import { createSleeper, wait } from '../../core/async/wait.ts'
import { createId } from '../../core/id.ts'
import type { Clock } from '../../core/time/clock.ts'
import type { Warn } from '../../core/warn.ts'
import { DatabaseError } from '../../errors.ts'
import type { Runner } from '../connections/runner.ts'
import { MAY_DEFER } from '../statement.ts'
import type { WakeHint } from './hint.ts'
import { relayHints, relayOnCitus } from './relay-statements.ts'
import type { RelayState } from './relay-statements.ts'

/**
 * Sends the hints that transactions have deferred (ADR 49). Transactions defer only while some client holds
 * the relay lease. A client requests it while its calls in transactions are frequent. Each renewal sends the
 * hint `relay`. When those stop, listening clients relay until no transaction can have a deferred hint left.
 *
 * On Citus, workers and consumers always request the lease, so that no transaction notifies (ADR 76).
 */
export interface Relay {
  /** Call it once the tables have been checked. */
  start(): void
  /** Returns a runner whose statements may defer their hints. `transaction` is only compared by identity. */
  wrap(runner: Runner, transaction: object): Runner
  /** Takes over when the holder of the lease stops. For workers and consumers. Idempotent. */
  watch(notifier: { subscribe(handler: (hint: WakeHint) => void): unknown }): void
  /** On Citus, requests the lease until the returned function is called. For a running worker or consumer. */
  retain(): () => void
  /** True while calls are frequent, and with `deferNotify: true`. */
  needsLease(): boolean
  close(): Promise<void>
}

export interface RelayOptions {
  readonly clock: Clock
  readonly runner: () => Runner
  /**
   * True: it always requests the lease. False: its calls never request it, and defer only on Citus. Undefined: like false,
   * and the client watches only on Citus.
   */
  readonly deferNotify: boolean | 'auto' | undefined
  readonly isCitus?: () => boolean
  /** Members of a fleet share a connection, so each calls less often while it is idle. */
  readonly isMember?: boolean
  readonly warn: Warn
}

export const NO_RELAY: Relay = {
  start: () => undefined,
  wrap: (runner) => runner,
  watch: () => undefined,
  retain: () => () => undefined,
  needsLease: () => false,
  close: () => Promise.resolve(),
}

// Calls are frequent if this many transactions make one within the window.
const FREQUENT_CALLS = 4
const FREQUENT_WINDOW_MS = 60
const LEASE_MS = 1_000
const MAX_LEASE_MS = 30_000
const HOLDER_INTERVAL_MS = 20
const STANDBY_INTERVAL_MS = 500
const TAKEOVER_DELAY_MS = 1_000
const START_TIMEOUT_MS = 500
// A transaction that finds no lease notifies, so this one outlasts a holder that stalls or dies.
const CITUS_LEASE_MS = 5_000
// The server hands a lease over in its last 500 ms.
const CITUS_STANDBY_INTERVAL_MS = 400
// Both are below `TAKEOVER_DELAY_MS`, so that other clients send nothing.
const IDLE_INTERVAL_MS = 250
const MEMBER_IDLE_INTERVAL_MS = 750
// After an error, or while the server rejects the lease.
const RETRY_INTERVAL_MS = 5_000
// insufficient_privilege and read_only_sql_transaction
const CANNOT_WRITE = new Set<string | null>(['42501', '25006'])

/** The pause between calls on Citus: 20 ms while hints flow, 100 ms after 400 ms without one, and at most `idleMs`. */
export const relayInterval = (quietMs: number, idleMs: number): number =>
  Math.min(idleMs, Math.max(HOLDER_INTERVAL_MS, Math.floor(quietMs / 4)))

export function createRelay(options: RelayOptions): Relay {
  const { clock, runner, deferNotify, warn, isCitus = () => false } = options
  const idleMs = options.isMember === true ? MEMBER_IDLE_INTERVAL_MS : IDLE_INTERVAL_MS
  const client = createId(clock.now())
  const sleeper = createSleeper(clock)
  const callTimes: number[] = []
  const retainers = new Set<symbol>()
  let lastTransaction: object | undefined
  let leaseNeededUntil = deferNotify === true ? Infinity : -Infinity
  let lastDurationMs = 0
  let lastHintsAt = -Infinity
  let canWrite = true
  let loop: Promise<void> | undefined
  let starting: { readonly done: Promise<void>; readonly end: () => void } | undefined
  let hasStartTimedOut = false
  let isRequested = false
  let isWatching = false
  let isClosed = false
  let cancelTakeover: (() => void) | undefined

  const needsLease = (): boolean => !isClosed && clock.elapsed() < leaseNeededUntil
  // On Citus, a running worker or consumer requests the lease even if this client's own calls do not need it.
  const requestsLease = (): boolean =>
    needsLease() || (!isClosed && retainers.size > 0 && canWrite && isCitus())

  async function send(leaseMs: number | null): Promise<RelayState | undefined> {
    const params = { client, lease_ms: leaseMs }
    if (!isCitus()) return (await runner().run(relayHints, params))[0]?.state
    const row = await relayOnCitus(runner(), { ...params, is_needed: needsLease() })
    if (row?.has_hints === true) lastHintsAt = clock.elapsed()
    return row?.state
  }

  async function relayOnce(): Promise<RelayState> {
    const startedAt = clock.elapsed()
    const endStart = starting?.end
    // The commit of the lease queues behind those that notify, and the lease must outlast that.
    const baseMs = isCitus() ? CITUS_LEASE_MS : LEASE_MS
    const leaseMs = Math.min(MAX_LEASE_MS, Math.ceil(baseMs + 2 * lastDurationMs))
    try {
      const state = await send(requestsLease() ? leaseMs : null)
      lastDurationMs = clock.elapsed() - startedAt
      return state ?? 'idle'
    } catch (error) {
      if (error instanceof DatabaseError && error.retryable) return 'standby'
      // A role that only reads streams leaves the lease to others.
      const isReader = error instanceof DatabaseError && CANNOT_WRITE.has(error.sqlstate)
      if (isReader && requestsLease() && !needsLease()) canWrite = false
      else if (!isClosed) warn('deferred notifications could not be sent', { error: String(error) })
      return 'idle'
    } finally {
      endStart?.()
    }
  }

  function intervalAfter(state: RelayState): number {
    if (!isCitus()) return state === 'holder' ? HOLDER_INTERVAL_MS : STANDBY_INTERVAL_MS
    if (state === 'holder') return relayInterval(clock.elapsed() - lastHintsAt, idleMs)
    return state === 'standby' ? CITUS_STANDBY_INTERVAL_MS : RETRY_INTERVAL_MS
  }

  async function run(): Promise<void> {
    for (;;) {
      isRequested = false
      const isLast = isClosed
      const state = await relayOnce()
      const isWatched = state === 'standby' && cancelTakeover !== undefined
      const isDone = state === 'idle' ? !requestsLease() : isWatched && !needsLease()
      if (isLast || (isDone && !isRequested)) break
      await sleeper.sleep(intervalAfter(state))
    }
    loop = undefined
  }

  function request(): void {
    isRequested = true
    if (loop === undefined) loop = runDetached(run)
    else sleeper.wake()
  }

  // Without the lease, the calls of a burst would wait longer, at their commits. But they may hold all
  // connections of a pooler, so that the lease waits for them. After one timeout, calls no longer wait.
  function delayCalls(): void {
    const ended = new AbortController()
    const done = wait(clock, START_TIMEOUT_MS, ended.signal).then(() => {
      hasStartTimedOut = !ended.signal.aborted
      starting = undefined
    })
    starting = { done, end: () => ended.abort() }
  }

  function onCall(transaction: object): void {
    if (deferNotify !== 'auto' || isClosed || transaction === lastTransaction) return
    lastTransaction = transaction
    const now = clock.elapsed()
    if (callTimes.push(now) < FREQUENT_CALLS) return
    if (now - (callTimes.shift() ?? now) > FREQUENT_WINDOW_MS) return
    const wasNeeded = needsLease()
    leaseNeededUntil = now + LEASE_MS
    if (wasNeeded) return
    if (!hasStartTimedOut) delayCalls()
    request()
  }

  // After `resync`, the client may have missed the last renewal.
  function onHint({ type }: WakeHint): void {
    if (isClosed || (type !== 'relay' && type !== 'resync')) return
    if (type === 'resync') canWrite = true
    cancelTakeover?.()
    cancelTakeover = clock.after(TAKEOVER_DELAY_MS, () => {
      cancelTakeover = undefined
      request()
    })
  }

  return {
    start() {
      if (needsLease()) request()
    },
    wrap(borrowed, transaction) {
      if (!deferNotify && !isCitus()) return borrowed
      return {
        async run(statement, params) {
          if (!statement.parameters.includes(MAY_DEFER)) return borrowed.run(statement, params)
          onCall(transaction)
          if (starting !== undefined) await starting.done
          return borrowed.run(statement, { [MAY_DEFER]: true, ...params })
        },
      }
    },
    watch(notifier) {
      if (isWatching || isClosed || (deferNotify === undefined && !isCitus())) return
      isWatching = true
      notifier.subscribe(onHint)
      onHint({ type: 'resync' })
    },
    retain() {
      const retainer = Symbol()
      const wasRequesting = requestsLease()
      retainers.add(retainer)
      if (!wasRequesting && requestsLease()) request()
      return () => void retainers.delete(retainer)
    },
    needsLease,
    async close() {
      isClosed = true
      cancelTakeover?.()
      sleeper.wake()
      await loop
    },
  }
}
