import type { Cancellations, PassedKeys, SettleResult } from './settle-statements.ts'
import type { Settlement } from './settlement.ts'
import type { SettledEventRow } from './run-events.ts'

/**
 * Reads the result of a settling statement: which runs were settled, and how. The result is short.
 * It names only runs that were cancelled or have passed their key on, and, if some updates did not apply,
 * those that did. All other runs ended as their settlements say.
 */
export function settledRows(
  result: (SettleResult & Partial<Cancellations & PassedKeys>) | undefined,
  settlements: readonly Settlement[],
): readonly SettledEventRow[] {
  if (result === undefined || result.applied === 0) return []
  const applied = appliedOf(result, settlements)
  const cancelled = new Set(parseList<string>(result.cancelled))
  const passedOn = new Set(parseList<string>(result.passed_on))
  if (cancelled.size === 0 && passedOn.size === 0) return applied
  return applied.map((settlement) => {
    if (cancelled.has(settlement.id)) return { ...rowOf(settlement), outcome: 'cancelled' }
    // Its key is not free, so no other job has to be released.
    if (passedOn.has(settlement.id)) return { ...rowOf(settlement), dedup_key: null }
    return settlement
  })
}

// A settlement may have getters, which a spread would omit.
function rowOf(settlement: Settlement): SettledEventRow {
  const { id, run, outcome, kind, queue, worker, dedup_key, update, ranMs } = settlement
  return { id, run, outcome, kind, queue, worker, dedup_key, update, ranMs }
}

function appliedOf(
  { applied, named }: SettleResult,
  settlements: readonly Settlement[],
): readonly Settlement[] {
  if (applied === settlements.length) return settlements
  const runs = parseList<readonly [id: string, run: number]>(named)
  const keys = new Set(runs.map(([id, run]) => `${run} ${id}`))
  return settlements.filter(({ id, run }) => keys.has(`${run} ${id}`))
}

function parseList<Item>(text: string | null | undefined): readonly Item[] {
  return JSON.parse(text ?? '[]')
}
