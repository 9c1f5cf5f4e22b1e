import { setMaxListeners } from 'node:events'
import { rejectClosed } from '../../core/async/closed.ts'
import { createPendingWork } from '../../core/async/pending-work.ts'
import type { Clock } from '../../core/time/clock.ts'
import { createClosing } from '../../core/async/closing.ts'
import type { Closing } from '../../core/async/closing.ts'
import { createJobEvents } from '../../core/contracts/job-events.ts'
import type { JobEvents } from '../../core/contracts/job-events.ts'
import type { Origin } from '../../core/contracts/telemetry.ts'
import { createWarn } from '../../core/warn.ts'
import { ClosedError } from '../../errors.ts'
import type { Engine, Queryable } from '../database.ts'
import { withTimeout } from '../drivers/deadline.ts'
import type { Namespace } from '../namespace.ts'
import { withDeferredHints } from '../notifier/relay-statements.ts'
import { createRelay, NO_RELAY } from '../notifier/relay.ts'
import type { Relay, RelayOptions } from '../notifier/relay.ts'
import { sampleInTransaction } from './clock-sample.ts'
import type { ConnectionBudget } from './connection-budget.ts'
import { createDatabaseConnections } from './database-connections.ts'
import type { DatabaseConnections, DatabaseOptions } from './database-connections.ts'
import { CLOSE_TIMEOUT_MS } from './lane-connection.ts'
import { LANES, laneName } from './lane-traits.ts'
import type { Purpose } from './lane-traits.ts'
import type { Lane, OpenLane } from './lane.ts'
import { createMemberLane, createNamespaceLane } from './namespace-lane.ts'
import type { NamespaceLane } from './namespace-lane.ts'
import { runnerOn } from './runner.ts'
import type { Runner } from './runner.ts'
import type { SharedSessions } from './shared-sessions.ts'
import { createCommitBarrier } from '../citus/barrier.ts'
import type { CommitBarrier } from '../citus/barrier.ts'
import { loadsCitus } from '../citus/detection.ts'
import { reportOutage } from './outage-log.ts'
import type { OutageLog } from './outage-log.ts'

export type { Lane, Runner }

/**
 * The part of a client that belongs to its namespace. `database-connections.ts` is the part for the database.
 *
 * Runs named statements, each on the connection of its purpose: enqueue, claim, settle, renew,
 * maintenance and so on. Such a connection is called a lane. Purposes have connections of their own
 * so that a settlement never waits for a claim, and no purpose waits for a transaction of the
 * application. If the server allows too few connections, lanes share them
 * (`connection-shortage.ts`), as they do under a budget (`connection-budget.ts`).
 *
 * A lane connects when it is first used, and again after its connection was lost or idle. A failed
 * statement is not retried here; the caller decides that (`with-retries.ts`).
 *
 * `LANES` in `lane-traits.ts` lists the lanes. Lists and statistics can take seconds, so they use `look`, and do not
 * delay `jobs.get`. Records over 50 kB also use a separate connection. A pool or URL from the application supplies only
 * the configuration. PGlite has one connection for everything.
 *
 * This folder also handles shortages and failures:
 * - Idle connections are closed, the last one after 100 seconds.
 * - If the server rejects a connection, the lane borrows one from a lane that never waits for the application.
 * - A connection that has been idle for seconds is checked before use. When one times out, idle connections that have
 *   been silent for as long are dropped too.
 * - If a statement gets no response for three seconds, the client checks its backend over a new connection, and
 *   abandons the statement if the backend is idle.
 * - Outcomes are kept in memory until the database can write them.
 * - If the database rejects a batch because of one item, the client bisects the batch to isolate that item.
 */
export interface Executor {
  readonly clock: Clock
  /** How far the clock may be behind the database's, in milliseconds. */
  readonly errorMs: () => number
  /** How far it may be ahead. */
  readonly aheadMs: () => number
  readonly namespace: Namespace
  readonly origin: Origin
  /** Where this client publishes what happens to its jobs. */
  readonly events: JobEvents
  /** The work that `close()` waits for. */
  readonly closing: Closing
  readonly engine: Engine
  /** Returns the lane of a purpose. A pool has several, and passes the `index`. */
  lane(purpose: Purpose, index?: number): Lane
  /** Closes the connection of a lane that is not in use. */
  disconnect(purpose: Purpose, index?: number): Promise<void>
  readonly budget: ConnectionBudget
  readonly sharedSessions: SharedSessions
  readonly outages: OutageLog
  /** Closes connections that have been idle for several sweeps. A timer calls it. */
  sweep(): void
  /**
   * Registers a nonessential connection, such as the one that listens. `giveUp` is called when the
   * server rejects another connection.
   */
  readonly onStarved: (giveUp: () => boolean) => void
  /** Closes a nonessential connection. False: there is none. */
  readonly makeRoom: (purpose: string) => boolean
  /**
   * Runs queries that are sent only once, at the start. They use the enqueue lane and are not
   * prepared.
   */
  readonly unprepared: Queryable
  /** Runs statements on the caller's own transaction. `holder` is the same object for all its calls. */
  borrow(transaction: Queryable, holder?: object): Runner
  /**
   * Like `Lane.ready`, for an open transaction, which must not wait for a lane: it may hold the last connection of a pooler.
   * This may send a query, so set the isolation level first.
   */
  synchronizeClock(transaction: Runner): Promise<void>
  readonly relay: Relay
  readonly barrier: CommitBarrier
  /** Only for a distributed namespace. `shards` renders statements for its holder. */
  readonly distribution?: {
    readonly shards: Namespace
    readonly coordinator: Executor
    isCoordinatorUp(): Promise<boolean>
  }
  close(): Promise<void>
}

export interface ExecutorOptions extends DatabaseOptions {
  /** Default: the client defers and relays hints only on Citus. */
  readonly deferNotify?: RelayOptions['deferNotify']
  /** Replaces how a member's lanes are created. `withTurns` adds a queue of calls that waits for locks until `signal` aborts. */
  readonly createLane?: (
    find: () => OpenLane,
    withTurns: (lane: NamespaceLane) => NamespaceLane,
    signal: AbortSignal,
  ) => NamespaceLane
}

/** An executor with connections of its own. */
export function createExecutor(options: ExecutorOptions): Executor {
  const database = createDatabaseConnections(options)
  return createExecutorOn(() => database, options, 'owner')
}

/**
 * `route` is the only way to the connections, and is called for each use. An owner closes them at its end. A member
 * shares them with other namespaces.
 */
export function createExecutorOn(
  route: () => DatabaseConnections,
  options: ExecutorOptions,
  role: 'owner' | 'member',
): Executor {
  const lanes = new Map<string, NamespaceLane>()
  const closing = createClosing(options.clock, () => new ClosedError())
  const calls = createPendingWork()
  const lockWaits = new AbortController()
  setMaxListeners(0, lockWaits.signal)
  closing.cutOff.addEventListener('abort', () => lockWaits.abort())
  const isCitus = (): boolean => loadsCitus(options.engine)
  const onCitus = { ...options, namespace: withDeferredHints(options.namespace) }
  // The commits of an embedded database are serial anyway, and a manual clock would stop the relay.
  const relay =
    options.engine.isSingleConnection || options.databaseClock === null
      ? NO_RELAY
      : createRelay({
          clock: options.clock,
          runner: () => lane('enqueue'),
          deferNotify: options.deferNotify,
          isCitus,
          isMember: role === 'member',
          warn: createWarn(options),
        })
  let isClosed = false
  let sampling: Promise<void> | undefined

  function lane(purpose: Purpose, index = 0): NamespaceLane {
    const name = laneName(purpose, index)
    let found = lanes.get(name)
    if (found !== undefined) return found
    const find = (): OpenLane =>
      role === 'member'
        ? route().memberLane(purpose, index, options.namespace)
        : route().lane(purpose, index, options.namespace)
    const member = { traits: LANES[purpose], signal: lockWaits.signal, calls, attempt }
    const withTurns = (own: NamespaceLane): NamespaceLane =>
      role === 'member' ? createMemberLane(own, { ...options, ...member }) : own
    found =
      options.createLane?.(find, withTurns, member.signal) ??
      withTurns(createNamespaceLane(find, options))
    lanes.set(name, found)
    return found
  }

  async function attempt<T>(send: () => Promise<T>): Promise<T> {
    if (isClosed) return rejectClosed()
    try {
      return await send()
    } catch (error) {
      if (options.origin.member !== undefined) reportOutage(error)
      throw error
    }
  }

  /** Like closing a connection, this waits a moment for the calls that were made before. */
  async function leave(): Promise<void> {
    lockWaits.abort()
    await withTimeout(CLOSE_TIMEOUT_MS, calls.idle(), () => new ClosedError()).catch(
      () => undefined,
    )
    isClosed = true
    await route().release(options.namespace)
  }

  async function synchronizeClock(transaction: Runner): Promise<void> {
    const { engine, databaseClock } = route().options
    if (databaseClock?.needsSample() !== true) return
    // The sample of the client's own connection is more exact, and also checks that connection.
    if (!engine.isSingleConnection) sampleOnLane().catch(() => undefined)
    if (!databaseClock.isOutdated()) return
    if (!(await sampleInTransaction(transaction, databaseClock))) await sampleOnLane()
  }

  function sampleOnLane(): Promise<void> {
    sampling ??= lane('enqueue')
      .ready()
      .finally(() => (sampling = undefined))
    return sampling
  }

  return {
    clock: options.clock,
    errorMs: () => options.databaseClock?.errorMs ?? 0,
    aheadMs: () => options.databaseClock?.aheadMs ?? 0,
    namespace: options.namespace,
    origin: options.origin,
    events: createJobEvents(options.origin, options.clock.now),
    closing,
    engine: options.engine,
    onStarved: (giveUp) => route().shortage.onStarved(giveUp),
    makeRoom: (purpose) => route().shortage.makeRoom(purpose),
    lane,
    disconnect: (purpose, index) =>
      route().lane(purpose, index, options.namespace).connection.closeIdle(),
    get budget() {
      return route().budget
    },
    get sharedSessions() {
      return route().sharedSessions
    },
    get outages() {
      return route().outages
    },
    sweep: () => route().sweep(),
    unprepared: { query: async (query) => lane('enqueue').query({ ...query, isUnprepared: true }) },
    relay,
    barrier: createCommitBarrier(options, () => lane('look')),
    synchronizeClock,
    borrow(transaction, holder = transaction) {
      transaction.onCallStart?.()
      return relay.wrap(runnerOn(transaction, 'borrowed', isCitus() ? onCitus : options), holder)
    },
    close() {
      closing.end()
      return role === 'owner' ? route().close() : leave()
    },
  }
}
