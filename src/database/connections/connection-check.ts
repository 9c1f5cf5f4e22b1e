import type { DatabaseClock } from '../../core/time/clock.ts'
import { DatabaseError } from '../../errors.ts'
import type { Session } from '../database.ts'
import type { Connection } from './lane-connection.ts'
import type { ConnectionHealth, DeadConnections } from './dead-connections.ts'

/**
 * Checks connections that were idle. A network may drop an idle connection without notifying either
 * side, also while the process is suspended. The next statement would then wait for its whole
 * timeout, and its outcome would be unknown. So after some seconds of idling the client first sends
 * a query with a short timeout. If there is no response it connects again, and nothing of the
 * caller's was sent. The query reads the database's clock, which is needed now and then anyway.
 */
export interface ConnectionCheck {
  /** Registers a new connection of the lane. */
  connected(session: Session): Connection
  /** True if the connection must be checked before anything else is sent. */
  mustCheck(connection: Connection): boolean
  /** Checks the connection. False: it is dead. */
  isAlive(connection: Connection, purpose: string): Promise<boolean>
  /** Sends something, and records when the server responds. */
  track<T>(connection: Connection, send: () => Promise<T>): Promise<T>
}

export interface ConnectionCheckOptions {
  /** Null if a test moves the clock manually. Then connections are not checked. */
  readonly clock: DatabaseClock | null
  readonly deadConnections: DeadConnections
  /** An embedded database has no network that could drop the connection. */
  readonly isEmbedded: boolean
  /** Synchronizes the clock over the connection. */
  readonly sample: (session: Session, purpose: string, timeoutMs?: number) => Promise<void>
}

// Shorter than networks keep idle connections, longer than busy lanes pause.
const IDLE_THRESHOLD_MS = 8_000
const CHECK_TIMEOUT_MS = 2_500
const MAX_CLOCK_SAMPLES = 3

export function createConnectionCheck({
  clock,
  deadConnections,
  isEmbedded,
  sample,
}: ConnectionCheckOptions): ConnectionCheck {
  const health: ConnectionHealth = { session: null, running: 0, lastResponse: 0 }

  function now(): number {
    return clock?.monotonic() ?? 0
  }

  function isIdle({ health, lastResponseAt }: Connection): boolean {
    return !isEmbedded && health.running === 0 && now() - lastResponseAt > IDLE_THRESHOLD_MS
  }

  async function track<T>(connection: Connection, send: () => Promise<T>): Promise<T> {
    const response = await deadConnections.track(connection.health, send)
    connection.lastResponseAt = now()
    return response
  }

  async function check(connection: Connection, purpose: string): Promise<boolean> {
    const { session } = connection
    const wasSuspended = clock !== null && clock.clockJumps !== connection.clockJumps
    const isStale = isIdle(connection) || (wasSuspended && !isEmbedded)
    try {
      // If the process was suspended during the query, its round trip says nothing about the clock.
      // Then the query is repeated.
      for (let tries = 0; tries < MAX_CLOCK_SAMPLES; tries += 1) {
        await track(connection, () =>
          sample(session, purpose, isStale ? CHECK_TIMEOUT_MS : undefined),
        )
        if (clock?.needsSample() !== true) break
      }
      connection.clockJumps = clock?.clockJumps ?? 0
      return true
    } catch (error) {
      if (isStale && session.isLost) return false
      throw asUnsent(error)
    }
  }

  return {
    connected(session) {
      deadConnections.connected(health, session)
      return {
        session,
        health,
        lastResponseAt: now(),
        clockJumps: clock?.clockJumps ?? 0,
        check: undefined,
      }
    },
    mustCheck: (connection) =>
      clock !== null &&
      (clock.needsSample() || connection.check !== undefined || isIdle(connection)),
    isAlive(connection, purpose) {
      connection.check ??= check(connection, purpose).finally(() => {
        connection.check = undefined
      })
      return connection.check
    },
    track: track,
  }
}

/** Marks an error as raised before anything of the caller's was sent. */
function asUnsent(error: unknown): unknown {
  if (!(error instanceof DatabaseError)) return error
  const { message, sqlstate, statement, retryable } = error
  const facts = { sqlstate, statement, retryable, outcomeUnknown: false, unsent: true }
  return new DatabaseError(message, facts, { cause: error })
}
