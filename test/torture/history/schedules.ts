import type { Due, Fired } from './fact.ts'
import { groupBy } from './history.ts'
import type { History } from './history.ts'

/**
 * Each boundary of a schedule is fired exactly once. If the boundaries are known, nothing else is
 * fired.
 */
export function scheduleViolations(history: History): readonly string[] {
  const due = groupBy(history.of('due'), boundaryKey)
  const fired = groupBy(history.of('fired'), boundaryKey)
  const knownSchedules = new Set(history.of('due').map(({ schedule }) => schedule))
  const missing = [...due].filter(([key]) => !fired.has(key))
  return [
    ...missing.flatMap(([, [first]]) => first ?? []).map((each) => `${nameOf(each)} was not fired`),
    ...[...fired].flatMap(([key, found]) => {
      const [first] = found
      if (first === undefined) return []
      const violations: string[] = []
      if (found.length > 1) violations.push(`${nameOf(first)} was fired ${found.length} times`)
      if (knownSchedules.has(first.schedule) && !due.has(key)) {
        violations.push(`${nameOf(first)} was fired, but is not a boundary`)
      }
      return violations
    }),
  ]
}

function boundaryKey({ schedule, boundary }: Due | Fired): string {
  return `${boundary} ${schedule}`
}

function nameOf({ schedule, boundary }: Due | Fired): string {
  return `${new Date(boundary).toISOString()} of schedule ${schedule}`
}
