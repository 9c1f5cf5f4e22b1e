import type { FactData, Fact } from './fact.ts'
import { validHistory } from './valid-history.ts'

// For the tests of the checker: the valid history with one fact changed, removed or duplicated.

export type Fields = Readonly<Record<string, unknown>>

export function at(what: FactData['what'], fields: Fields): number {
  const found = validHistory().find((fact) => matches(fact, what, fields))
  if (found === undefined) throw new Error(`there is no ${what} in the valid history`)
  return found.at
}

export function without(
  what: FactData['what'],
  fields: Fields,
  facts: readonly Fact[] = validHistory(),
): readonly Fact[] {
  return facts.filter((fact) => !matches(fact, what, fields))
}

export function changed(
  what: FactData['what'],
  fields: Fields,
  changes: Fields,
  facts: readonly Fact[] = validHistory(),
): readonly Fact[] {
  return facts.map((fact) => (matches(fact, what, fields) ? { ...fact, ...changes } : fact))
}

export function moved(
  what: FactData['what'],
  fields: Fields,
  to: number,
  facts: readonly Fact[] = validHistory(),
): readonly Fact[] {
  return changed(what, fields, { at: to }, facts)
}

/** The valid history with a changed copy of the matching facts. */
export function duplicated(
  what: FactData['what'],
  fields: Fields,
  changes: Fields = {},
): readonly Fact[] {
  const copies = validHistory().filter((fact) => matches(fact, what, fields))
  return [...validHistory(), ...copies.map((fact) => ({ ...fact, ...changes }))]
}

function matches(fact: Fact, what: FactData['what'], fields: Fields): boolean {
  const own = new Map<string, unknown>(Object.entries(fact))
  return (
    fact.what === what && Object.entries(fields).every(([name, value]) => own.get(name) === value)
  )
}
