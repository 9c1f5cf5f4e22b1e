import type { FactData, Fact } from './fact.ts'

/** Facts in time order, grouped by type. */
export interface History {
  of<What extends FactData['what']>(what: What): readonly FactOf<What>[]
  /**
   * How far a database time may differ from the machine's, in milliseconds. Each client
   * synchronises its clock with the database's, with some error.
   */
  readonly skew: number
}

/**
 * How far the machine's time may differ between two processes, each of which reads it once at
 * startup. A release and the next acquisition are only a round trip apart.
 */
export const CLOCK_TOLERANCE_MS = 25

export type FactOf<What extends FactData['what']> = Extract<Fact, { readonly what: What }>

export function historyOf(facts: readonly Fact[], skew: number): History {
  const ordered = facts.toSorted((one, other) => one.at - other.at)
  const known = new Map<string, Fact[]>()
  for (const fact of ordered) add(known, fact.what, fact)
  return {
    skew,
    of<What extends FactData['what']>(what: What): readonly FactOf<What>[] {
      return (known.get(what) ?? []).filter((fact): fact is FactOf<What> => fact.what === what)
    },
  }
}

export function groupBy<T>(
  values: readonly T[],
  keyOf: (value: T) => string,
): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>()
  for (const value of values) add(groups, keyOf(value), value)
  return groups
}

/** Indexes values by a unique key. Of duplicates, the last one wins. */
export function indexBy<T>(
  values: readonly T[],
  keyOf: (value: T) => string,
): ReadonlyMap<string, T> {
  return new Map(values.map((value) => [keyOf(value), value]))
}

export function runKey({ job, run }: { readonly job: string; readonly run: number }): string {
  return `${job} ${run}`
}

export function runName({ job, run }: { readonly job: string; readonly run: number }): string {
  return `run ${run} of job ${job}`
}

function add<T>(groups: Map<string, T[]>, key: string, value: T): void {
  const group = groups.get(key)
  if (group === undefined) groups.set(key, [value])
  else group.push(value)
}
