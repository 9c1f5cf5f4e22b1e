import type { LaneConnection } from './lane-connection.ts'
import { traitsOf } from './lane-traits.ts'

export const SWEEP_INTERVAL_MS = 5_000
/** A connection is closed after this many sweeps without a statement, so after 15 to 20 seconds. */
export const IDLE_SWEEPS = 4
// An idle worker uses these at least once a minute.
const POLLING_LANES: ReadonlySet<string> = new Set(['claim', 'maintenance'])
const POLLING_SWEEPS = 20

/**
 * Returns a function that closes the connections of idle lanes, to be called regularly. One connection that
 * others can borrow stays open, so the next enqueue need not connect.
 */
export function createIdleLaneSweep(
  lanes: ReadonlyMap<string, { readonly connection: LaneConnection }>,
): () => void {
  const seen = new Map<string, { readonly lastResponse: number; readonly sweeps: number }>()

  function hasOtherLender(purpose: string): boolean {
    return [...lanes].some(
      ([other, { connection }]) =>
        other !== purpose && connection.own !== undefined && traitsOf(other).isLender,
    )
  }

  return () => {
    // In reverse, so that `enqueue`, which connects first, is the one that stays.
    for (const [purpose, { connection }] of [...lanes].toReversed()) {
      const health = connection.own?.health
      if (health === undefined) continue
      const { running, lastResponse } = health
      const before = seen.get(purpose)
      const sweeps = running === 0 && before?.lastResponse === lastResponse ? before.sweeps + 1 : 1
      seen.set(purpose, { lastResponse, sweeps })
      if (sweeps < (POLLING_LANES.has(purpose) ? POLLING_SWEEPS : IDLE_SWEEPS)) continue
      if (!traitsOf(purpose).isLender || hasOtherLender(purpose)) void connection.closeIdle()
    }
  }
}
