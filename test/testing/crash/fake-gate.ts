import { onTestFinished, vi } from 'vitest'
import type { Gate } from '../../../src/testing/crash/relay/connection.ts'
import { relayOf } from '../../../src/testing/crash/relay/crash-database.ts'

/** Puts the relay of `database` into a case until the test ends. */
export function installGate(
  database: string,
  overrides: Partial<Gate> = {},
): { gate: Gate; points: string[] } {
  const relay = relayOf(database)
  const points: string[] = []
  const gate: Gate = {
    mode: 'open',
    volatileFunctions: new Set(),
    used: new Set(),
    warn: vi.fn<Gate['warn']>(),
    reach: (side, writes) => void points.push(`${side} ${writes.map(({ label }) => label).join()}`),
    inTurn: (_connection, commit) => commit(),
    untilUnwinding: async () => undefined,
    ...overrides,
  }
  relay.gate = gate
  onTestFinished(() => void (relay.gate = undefined))
  return { gate, points }
}
