import { decodeJson } from '../../core/json.ts'
import type { SettleResult } from './settle-statements.ts'
import type { Settlement } from './settlement.ts'
import type { SettledEventRow } from './run-events.ts'

/**
 * Reads the result of a settling statement: which runs were settled, and how. The result is short.
 * It names only runs that were cancelled or have a dedup key, and, if some updates did not apply,
 * those that did. All other runs ended as their settlements say.
 */
export function settledRows(
  result: SettleResult | undefined,
  settlements: readonly Settlement[],
): readonly SettledEventRow[] {
  if (result === undefined || result.applied === 0) return []
  const applied = appliedOf(result, settlements)
  if (result.told === null) return applied
  const exceptions = new Map(parseRuns(result.told).map((each) => [each.id, each]))
  return applied.map((settlement) => {
    const named = exceptions.get(settlement.id)
    return named === undefined ? settlement : rowOf(settlement, named)
  })
}

function rowOf(settlement: Settlement, { isCancelled, dedupKey }: ReturnedRun): SettledEventRow {
  const { id, run, kind, queue, worker, update, ranMs } = settlement
  const outcome = isCancelled ? 'cancelled' : settlement.outcome
  return { id, run, outcome, kind, queue, worker, dedup_key: dedupKey, update, ranMs }
}

function appliedOf(
  { applied, named }: SettleResult,
  settlements: readonly Settlement[],
): readonly Settlement[] {
  if (applied === settlements.length) return settlements
  const runs = new Set(parseRuns(named).map(runKey))
  return settlements.filter((each) => runs.has(runKey(each)))
}

function runKey({ id, run }: { readonly id: string; readonly run: number }): string {
  return `${run} ${id}`
}

interface ReturnedRun {
  readonly id: string
  readonly run: number
  readonly isCancelled: boolean
  readonly dedupKey: string | null
}

function parseRuns(text: string | null): readonly ReturnedRun[] {
  if (text === null) return []
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the statement builds this JSON
  const rows = decodeJson(text) as readonly (readonly [string, number, boolean, string | null])[]
  return rows.map(([id, run, isCancelled, dedupKey]) => ({ id, run, isCancelled, dedupKey }))
}
