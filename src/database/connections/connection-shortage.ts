import type { Clock } from '../../core/time/clock.ts'
import { notice } from '../../core/contracts/telemetry.ts'
import type { Origin } from '../../core/contracts/telemetry.ts'
import type { DatabaseError } from '../../errors.ts'
import { isBudgetError } from '../drivers/errors/budget-error.ts'
import type { Connection, LaneConnection } from './lane-connection.ts'
import type { LaneTraits } from './lane-traits.ts'
import { isLoginFailure, isWriteRejected } from './with-retries.ts'

/**
 * What happens when the server allows a client fewer connections than it has lanes. A lane without
 * a connection borrows one from another lane. A lane lends its connection only if its statements
 * never wait for an application's transaction, so a worker that can claim jobs can also settle
 * them.
 */
export interface ConnectionShortage {
  /** Returns the least busy connection that the lane may use. */
  borrowFor(traits: LaneTraits): Connection | undefined
  /** Closes a nonessential connection, so that this lane gets one. False: there is none. */
  makeRoom(purpose: string): boolean
  /**
   * Registers a connection that only saves time, such as the one that listens. `giveUp` returns
   * false if it is not open.
   */
  onStarved(giveUp: () => boolean): void
  /** Logs a warning, once as long as the shortage lasts. */
  warn(purpose: string, error: DatabaseError): void
}

export interface ConnectionShortageOptions {
  readonly origin: Origin
  readonly clock: Pick<Clock, 'elapsed'>
  readonly lanes: ReadonlyMap<
    string,
    { readonly traits: LaneTraits; readonly connection: LaneConnection }
  >
}

interface OpenLane {
  readonly connection: Connection
  readonly giveUp: () => void
}

// The shortage is over when no lane has borrowed a connection for this long.
const SHORTAGE_RESET_MS = 600_000

export function createConnectionShortage({
  origin,
  clock,
  lanes,
}: ConnectionShortageOptions): ConnectionShortage {
  let releaseSpare: (() => boolean) | undefined
  let sharedAt = Number.NEGATIVE_INFINITY

  function lenders(): readonly OpenLane[] {
    return lanesWhere((_name, { isLender }) => isLender === true)
  }

  function lendersFor({ prefers, avoids }: LaneTraits): readonly OpenLane[] {
    const preferred = lanesWhere((name) => name === prefers)
    if (preferred.length > 0) return preferred
    const others = lanesWhere((name, { isLender }) => isLender === true && name !== avoids)
    return others.length > 0 ? others : lenders()
  }

  function lanesWhere(
    isIncluded: (name: string, traits: LaneTraits) => boolean,
  ): readonly OpenLane[] {
    return [...lanes].flatMap(([name, { traits, connection }]) =>
      isIncluded(name, traits) && connection.own !== undefined
        ? [{ connection: connection.own, giveUp: connection.giveUp }]
        : [],
    )
  }

  return {
    borrowFor(traits) {
      if (traits.runsCallerCode === true) return undefined
      let leastBusy: Connection | undefined
      for (const { connection } of lendersFor(traits)) {
        const minRunning = leastBusy?.health.running ?? Number.POSITIVE_INFINITY
        if (connection.health.running < minRunning) leastBusy = connection
      }
      return leastBusy
    },
    makeRoom(purpose) {
      const kept = lenders()[0]?.connection
      const idle = lanesWhere((each) => each !== purpose).find(
        ({ connection }) => connection !== kept && connection.health.running === 0,
      )
      idle?.giveUp()
      return idle !== undefined || releaseSpare?.() === true
    },
    onStarved(giveUp) {
      releaseSpare = giveUp
    },
    warn(purpose, error) {
      if (isServerDown(error) || isLoginFailure(error) || isWriteRejected(error)) return
      // Under the client's own `connections`, lanes are meant to share.
      if (isBudgetError(error)) return
      const isNew = clock.elapsed() - sharedAt > SHORTAGE_RESET_MS
      sharedAt = clock.elapsed()
      if (!isNew) return
      notice({
        origin,
        level: 'warn',
        message: SHORTAGE_WARNING,
        facts: { purpose, error: error.message },
      })
    },
  }
}

// After an outage, lanes that are still in backoff borrow the first new connection. No limit is involved.
function isServerDown({ sqlstate, cause, message }: DatabaseError): boolean {
  // PgBouncer has one code for all its errors.
  if (message.includes('server_login_retry')) return true
  // The timeout that a full pooler causes has no network error as its cause.
  return sqlstate === null ? cause !== undefined : sqlstate.startsWith('57P')
}

const SHORTAGE_WARNING =
  'the server allows this client fewer connections than it needs, so different kinds of work share one and wait for each other. ' +
  'Raise the connection limit of the role, max_connections, or the size of the pool; a worker uses about ten.'
