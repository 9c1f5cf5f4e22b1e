import { MAX_TIMER_MS } from '../../core/time/clock.ts'
import type { Query, Row } from '../database.ts'

/**
 * One connection of a database library. A driver implements this, and nothing else differs between
 * node-postgres, postgres.js and PGlite. `session.ts` adds the order of statements, timeouts,
 * transactions and the translation of errors.
 */
export interface Wire {
  /** Rejects with the library's error. Not called again before it has settled, unless `isPipelined`. */
  query(query: Query): Promise<readonly Row[]>
  /**
   * Runs `setup`, one statement without rows, and then the query, in one transaction and one round
   * trip. Missing if the library cannot do that.
   */
  readonly queryAfter?: ((setup: string, query: Query) => Promise<readonly Row[]>) | undefined
  /** For a library whose `query` may take two round trips. */
  queryInOneTrip?(query: Query): Promise<readonly Row[]>
  execute(text: string): Promise<void>
  /** True after the connection was lost, and at once after `destroy`. It never reconnects. */
  readonly isClosed: boolean
  /**
   * The library's error, if the connection was lost: the server's last message, or an error of the
   * socket.
   */
  readonly closeReason?: unknown
  /**
   * The number of the server process, as the server reported it to the library. A pooler reports a
   * number of its own.
   */
  readonly pid?: number | undefined
  /** The number of received bytes. */
  readonly received?: number | undefined
  /**
   * The library already runs each turn in a transaction, so Millrace sends no `begin` and `commit`.
   */
  readonly isTransactional?: boolean | undefined
  /** Statements are sent at once, also while earlier ones have no response. */
  readonly isPipelined?: boolean | undefined
  /** Runs the connect hooks of the application's pool. Only on a connection that `isShared`, if there are any. */
  readonly runHooks?: (() => Promise<void>) | undefined
  /** From now on statements are sent unprepared. */
  disablePrepare?(): void
  /** Closes the connection at once. Running statements reject. */
  destroy(): void
  /** Closes the connection properly, and destroys it if that takes too long. */
  end(): Promise<void>
}

export interface WireOptions {
  readonly applicationName: string
  /**
   * Settings for the startup packet. They override those of the role, the database and the caller.
   */
  readonly settings: Readonly<Record<string, string>>
  readonly prepare: boolean
  /** The application's statements run on this connection too, with the parsers and hooks of its driver. */
  readonly isShared?: boolean | undefined
  readonly isPipelined?: boolean | undefined
  readonly onNotification?: ((channel: string, payload: string) => void) | undefined
  /**
   * Called when the connection is closed or lost, also after `end` and `destroy`, and perhaps
   * several times.
   */
  readonly onClose?: ((error: unknown) => void) | undefined
}

/** Opens a connection to one server. Rejects with a DatabaseError or the library's error. */
export type OpenWire = (options: WireOptions) => Promise<Wire>

/** How long opening a connection may take by default. */
export const CONNECT_TIMEOUT_MS = 10_000

// For libpq, 0 means no limit. But then a host that never responds would stall a worker forever.
const UNLIMITED_CONNECT_TIMEOUT_MS = 120_000

/** Converts `connect_timeout`. Like the drivers, it ignores a value that is not a number. */
export function connectTimeoutMs(seconds: unknown): number {
  const ms = Math.ceil(Number(seconds) * 1_000)
  if (seconds === '' || Number.isNaN(ms)) return CONNECT_TIMEOUT_MS
  return ms > 0 ? Math.min(ms, MAX_TIMER_MS) : UNLIMITED_CONNECT_TIMEOUT_MS
}
