import { setTimeout as pause } from 'node:timers/promises'
import type { Clock } from '../../core/time/clock.ts'
import { wait } from '../../core/async/wait.ts'
import { DatabaseError } from '../../errors.ts'
import type { Session } from '../database.ts'
import { withTimeout } from '../drivers/deadline.ts'
import type { Permit } from './connection-budget.ts'
import type { ConnectionHealth } from './dead-connections.ts'

/**
 * The connection of one lane. If the server, or a pooler in front of it, rejects one, the lane uses
 * the connection of another lane, and periodically tries again to get its own.
 */
export interface LaneConnection {
  /** Rejects if the server rejects a connection and no other lane can lend one. */
  get(): Promise<Connection>
  /** The lane's own connection, while it is open. */
  readonly own: Connection | undefined
  /**
   * Closes the lane's own connection so that another lane can open one, and does not reconnect for
   * a while.
   */
  giveUp(): void
  /** Closes the lane's own connection, which is idle. It is opened again when it is needed. Never rejects. */
  closeIdle(): Promise<void>
  close(): Promise<void>
}

export interface Connection {
  readonly session: Session
  readonly health: ConnectionHealth
  /** When the server last responded on it, in monotonic milliseconds. */
  lastResponseAt: number
  /**
   * The clock's count of jumps when the connection was last checked. A jump means that the process
   * was suspended, and the connection may have been lost meanwhile.
   */
  clockJumps: number
  /** The running check whether the connection is alive. */
  check: Promise<boolean> | undefined
}

export interface LaneConnectionOptions {
  readonly clock: Clock
  /**
   * A monotonic clock in milliseconds. The client's clock cannot be used here: it is set only over
   * the first connection.
   */
  readonly now: () => number
  readonly connect: () => Promise<Session>
  /** Called with each new session. `isReconnect`: an earlier connection was lost. */
  readonly connected: (session: Session, isReconnect: boolean) => Connection
  /** Returns the connection of another lane, if one can be shared. */
  readonly borrow: () => Connection | undefined
  /** Closes a nonessential connection of this client. False: there is none. */
  readonly makeRoom: () => boolean
  /** Called when the lane uses another lane's connection, with the server's error. */
  readonly onShared: (error: DatabaseError) => void
  /** Only if the lane needs a permit to connect. Without one it uses the connection that `host` returns. */
  readonly budget?:
    | { readonly tryAcquire: () => Permit | undefined; readonly host: () => Promise<Connection> }
    | undefined
  readonly borrowsWhenIdle?: boolean | undefined
}

// A full pooler lets new connections wait. After this time the lane uses another lane's connection.
const OWN_CONNECTION_TIMEOUT_MS = 3_000
const INITIAL_BACKOFF_MS = 1_000
const MAX_BACKOFF_MS = 30_000
// When a client closes, its work is done by then. What is still running may be on a dead
// connection.
export const CLOSE_TIMEOUT_MS = 5_000
// The server still counts a closed connection for a moment, so several tries may be needed.
const MAX_CONNECT_RETRIES = 5
const CONNECT_RETRY_DELAY_MS = 100
// After this many uses of another idle connection the lane is busy again, and opens its own.
const MAX_BORROWS = 20
const MAX_DRAIN_CHECKS = 200
const DRAIN_INTERVAL_MS = 5

export function createLaneConnection(options: LaneConnectionOptions): LaneConnection {
  const { clock, now, borrow } = options
  let current: Connection | undefined
  let opening: Promise<Connection> | undefined
  // After a lost connection the next one may lead to another server, and the clock must be checked.
  let wasLost = false
  let isClosed = false
  // When the current attempt to connect started.
  let connectingSince = 0
  let backoffMs = INITIAL_BACKOFF_MS
  let backoffUntil = Number.NEGATIVE_INFINITY
  let rejection: DatabaseError | undefined
  let permit: Permit | undefined
  let borrowsLeft = 0
  let retired: Promise<void> = Promise.resolve()
  let draining: Promise<void> | undefined

  function ownConnection(): Promise<Connection> {
    if (opening === undefined) {
      permit ??= options.budget?.tryAcquire()
      if (permit === undefined && options.budget !== undefined) return options.budget.host()
      permit?.keep()
      connectingSince = now()
      opening = open()
    }
    return opening
  }

  async function open(): Promise<Connection> {
    try {
      const session = await options.connect()
      const connection = options.connected(session, wasLost)
      current = connection
      wasLost = false
      backoffMs = INITIAL_BACKOFF_MS
      rejection = undefined
      borrowsLeft = 0
      // This retires the connection at once if a transaction waits. Those who wait for it still use it.
      permit?.offer(retire)
      if (isClosed) await session.close()
      return connection
    } catch (error) {
      backoffUntil = now() + backoffMs
      backoffMs = Math.min(MAX_BACKOFF_MS, backoffMs * 2)
      releasePermit()
      rejection = error instanceof DatabaseError ? error : undefined
      throw error
    } finally {
      opening = undefined
    }
  }

  /**
   * The lane's own connection if it opens soon. After a rejection the lane does not wait at all: the
   * next attempt runs in the background.
   */
  async function ownConnectionSoon(): Promise<Connection | undefined> {
    if (opening === undefined && now() < backoffUntil) {
      releasePermit()
      return undefined
    }
    const own = ownConnection()
    const remainingMs =
      rejection === undefined ? connectingSince + OWN_CONNECTION_TIMEOUT_MS - now() : 0
    return withTimeout(Math.max(0, remainingMs), own, () => new Error('not yet')).catch(
      () => undefined,
    )
  }

  /**
   * The lane's own connection, when no other can be shared. If the server rejects, the client
   * closes a nonessential one and tries again.
   */
  async function onlyOwnConnection(): Promise<Connection> {
    for (let tries = 1; ; tries += 1) {
      try {
        return await ownConnection()
      } catch (error) {
        const shared = borrow()
        if (shared !== undefined) return shared
        if (!isConnectionRejected(error) || tries > MAX_CONNECT_RETRIES) throw error
        if (tries === 1 && !options.makeRoom()) throw error
        await wait(clock, CONNECT_RETRY_DELAY_MS)
      }
    }
  }

  function releasePermit(): void {
    permit?.release()
    permit = undefined
  }

  /** Closes the lane's own connection once its current users have sent their statements. */
  function retire(): void {
    const [connection, held] = [current, permit]
    current = undefined
    permit = undefined
    retired = Promise.all([retired, closeDrained(connection).finally(() => held?.release())]).then(
      () => undefined,
    )
  }

  /** Another lane's idle connection, which saves the time to connect. */
  function borrowIdle(): Connection | undefined {
    const shared = borrowsLeft > 0 ? borrow() : undefined
    if (shared?.health.running !== 0 || shared.session.isRetired === true) return undefined
    borrowsLeft -= 1
    return shared
  }

  async function end(): Promise<void> {
    await retired
    await opening?.catch(() => undefined)
    await current?.session.close()
  }

  return {
    async get() {
      if (current?.session.isRetired === true) {
        // One wait for all calls keeps their order, and lets a busy connection become idle.
        draining ??= destroyIfDrained(current).finally(() => (draining = undefined))
        await draining
      }
      if (current !== undefined) {
        if (!current.session.isLost) return current
        current = undefined
        wasLost = true
      }
      const idle = borrowIdle()
      if (idle !== undefined) return idle
      if (options.budget !== undefined && opening === undefined) {
        permit ??= options.budget.tryAcquire()
        if (permit === undefined) return options.budget.host()
      }
      if (borrow() === undefined) return onlyOwnConnection()
      const own = await ownConnectionSoon()
      if (own !== undefined) return own
      const shared = borrow()
      if (shared === undefined) return onlyOwnConnection()
      if (rejection !== undefined) options.onShared(rejection)
      return shared
    },
    get own() {
      return current?.session.isLost === false ? current : undefined
    },
    giveUp() {
      backoffUntil = now() + MAX_BACKOFF_MS
      // The client closed this connection itself, so the next one is no reason to check the clock.
      const released = current
      current = undefined
      released?.session.destroy()
      releasePermit()
    },
    closeIdle() {
      retire()
      if (options.borrowsWhenIdle === true) borrowsLeft = MAX_BORROWS
      return retired
    },
    async close() {
      isClosed = true
      await withTimeout(CLOSE_TIMEOUT_MS, end(), () => new Error('not yet')).catch(() => {
        current?.session.destroy()
      })
    },
  }
}

async function closeDrained(connection: Connection | undefined): Promise<void> {
  if (connection === undefined) return
  // `close` waits for the statements that were sent. A statement that waits for a lock is sent repeatedly.
  await drain(connection)
  await connection.session.close().catch(() => undefined)
}

/** A connection that stays busy remains in use, and the next call tries again. */
async function destroyIfDrained(connection: Connection): Promise<void> {
  await drain(connection)
  if (connection.health.running === 0) connection.session.destroy()
}

/** Waits up to about a second until nothing runs on the connection. */
async function drain(connection: Connection): Promise<void> {
  for (
    let checks = 0;
    checks === 0 || (checks < MAX_DRAIN_CHECKS && connection.health.running > 0);
    checks += 1
  ) {
    await pause(DRAIN_INTERVAL_MS)
  }
}

/** True if the server rejected a connection. It may accept one after another was closed. */
export function isConnectionRejected(error: unknown): boolean {
  return (
    error instanceof DatabaseError && error.unsent && error.retryable && error.sqlstate !== null
  )
}
