import { setTimeout as pause } from 'node:timers/promises'
import { DatabaseError } from '../../errors.ts'
import type { Session } from '../database.ts'
import { TOO_MANY_CONNECTIONS } from '../drivers/errors/sqlstates.ts'
import { isUnavailable } from './with-retries.ts'

/** While a server is down, all its members share one attempt to connect at a time. */
export type ReconnectGate = (open: () => Promise<Session>) => Promise<Session>

const RECONNECT_DELAY_MS = 250

export function createReconnectGate(): ReconnectGate {
  let isDown = false
  let probe: Promise<Session> | undefined

  async function attempt(open: () => Promise<Session>): Promise<Session> {
    try {
      const session = await open()
      isDown = false
      return session
    } catch (error) {
      isDown =
        error instanceof DatabaseError &&
        isUnavailable(error) &&
        error.sqlstate !== TOO_MANY_CONNECTIONS
      throw error
    }
  }

  return async (open) => {
    if (probe !== undefined) await probe
    if (!isDown) return attempt(open)
    probe = pause(RECONNECT_DELAY_MS)
      .then(() => attempt(open))
      .finally(() => (probe = undefined))
    return probe
  }
}
