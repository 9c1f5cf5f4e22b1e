import { sum } from '../../core/numbers.ts'
import type { Claims, RunningRow } from '../../worker/inspect/claimers.ts'
import { MAX_TIMES_USUAL } from './duration-statements.ts'

export const FULL_WORKERS_THRESHOLD_MS = 60_000
const MIN_STALL_MS = 60_000

/** The runs in the slots that due jobs wait for. */
export interface Holders {
  /** Their kinds, the one with the most runs first. */
  readonly kinds: readonly string[]
  /** Whether these kinds have more than half of the runs. */
  areMostly(kinds: readonly string[]): boolean
  readonly runs: readonly RunningRow[]
}

export function holdersOf(claims: readonly Claims[]): Holders {
  const runs = [...new Set(claims.flatMap(({ holders }) => holders))]
  const counts = new Map<string, number>()
  for (const { kind, jobs } of runs) counts.set(kind, (counts.get(kind) ?? 0) + jobs)
  const countOf = (kind: string): number => counts.get(kind) ?? 0
  return {
    runs,
    kinds: [...counts.keys()].toSorted(
      (one, other) => countOf(other) - countOf(one) || one.localeCompare(other),
    ),
    areMostly: (kinds) => sum(kinds.map(countOf)) > sum([...counts.values()]) / 2,
  }
}

export function isFull({ workers, busy, slots }: Claims): boolean {
  return workers > 0 && busy >= slots
}

/**
 * For how long no run has ended in these slots. Null: less than a minute, or a slot is free. While jobs are due, a
 * run starts whenever one ends, so the newest run tells.
 */
export function stalledMsOf(claims: Claims, now: number): number | null {
  if (!isFull(claims) || claims.holders.length === 0) return null
  const ms = now - Math.max(...claims.holders.map((each) => each.last_started_at))
  return ms > MIN_STALL_MS ? ms : null
}

/** No run has ended in the slots, although most are held by kinds whose runs are far shorter. */
export interface Stall {
  readonly ms: number
  /** Those kinds, the longest of their usual times, and one of their jobs. */
  readonly kinds: readonly string[]
  readonly usualMs: number
  readonly run: RunningRow
}

export function stallOf(
  claims: Claims,
  now: number,
  usual: ReadonlyMap<string, number>,
): Stall | null {
  const ms = stalledMsOf(claims, now)
  if (ms === null) return null
  const holders = holdersOf([claims])
  const usualMsOf = (kind: string): number => usual.get(kind) ?? Number.POSITIVE_INFINITY
  const kinds = holders.kinds.filter((kind) => ms > MAX_TIMES_USUAL * usualMsOf(kind))
  const run = holders.runs.find(({ kind }) => kind === kinds[0])
  if (run === undefined || !holders.areMostly(kinds)) return null
  return { ms, kinds, usualMs: Math.max(...kinds.map(usualMsOf)), run }
}
