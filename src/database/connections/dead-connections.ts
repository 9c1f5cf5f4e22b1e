import type { Session } from '../database.ts'

/**
 * Detects dead connections as a group. When a network drops silently, each connection is noticed
 * only after its own timeout; one after another that takes minutes. So when one times out, the
 * client also closes every idle connection that has had no response since. Busy ones are kept: they
 * may be waiting for a lock.
 *
 * The order of events is kept by a counter, because a clock may be set in between.
 */
export interface DeadConnections {
  /** Registers the first or the next session of a lane. */
  connected(health: ConnectionHealth, session: MonitoredSession): void
  /** Sends something on the session of a lane, and records whether the server responds. */
  track<T>(health: ConnectionHealth, send: () => Promise<T>): Promise<T>
}

type MonitoredSession = Pick<Session, 'hasTimedOut' | 'destroy'>

/** The state of one lane's connection. */
export interface ConnectionHealth {
  /** Null until the lane has connected. */
  session: MonitoredSession | null
  running: number
  /** The value of the counter at the last response. */
  lastResponse: number
}

export function createDeadConnections(): DeadConnections {
  const known = new Set<ConnectionHealth>()
  let count = 0

  function closeSilent(sentAt: number): void {
    for (const { session, running, lastResponse } of known) {
      if (running === 0 && lastResponse < sentAt) session?.destroy()
    }
  }

  return {
    connected(health, session) {
      known.add(health)
      health.session = session
      health.lastResponse = ++count
    },
    async track(health, send) {
      health.running += 1
      const sentAt = ++count
      try {
        const response = await send()
        health.lastResponse = ++count
        return response
      } catch (error) {
        if (health.session?.hasTimedOut === true) closeSilent(sentAt)
        throw error
      } finally {
        health.running -= 1
      }
    },
  }
}
