import type { Clock } from './time/clock.ts'
import { notice } from './contracts/telemetry.ts'
import type { Notice, Origin } from './contracts/telemetry.ts'

/** Logs a warning. The same message is logged once in ten minutes, since each call of a loop may cause it. */
export type Warn = (message: string, facts?: Notice['facts']) => void

const INTERVAL_MS = 600_000
// Messages contain names, of which an application may have any number.
const MAX_MESSAGES = 1_000

export function createWarn(client: { readonly origin: Origin; readonly clock: Clock }): Warn {
  const { origin, clock } = client
  const loggedAt = new Map<string, number>()
  return (message, facts = {}) => {
    const now = clock.elapsed()
    if (now - (loggedAt.get(message) ?? Number.NEGATIVE_INFINITY) < INTERVAL_MS) return
    if (loggedAt.size >= MAX_MESSAGES) loggedAt.clear()
    loggedAt.set(message, now)
    notice({ origin, level: 'warn', message, facts })
  }
}
