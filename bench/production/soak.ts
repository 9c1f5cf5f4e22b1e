import { median } from '../median.ts'
import { atMost, divide, HEADINGS } from './case.ts'
import type { Case, Figure, Goal, Lookup, Sample } from './case.ts'

const SLICES = 9
const MIDDLE = [4, 5, 6]
const LAST = [7, 8, 9]

/** The first third does not count: the cleaner may delete its first records only after five minutes. */
export function createSoakCase(minutes: number): Case {
  const options = { durationMs: minutes * 60_000, slices: SLICES }
  return {
    name: 'soak',
    title: `${minutes} minutes of mixed load on two workers, with retention deleting`,
    figures: ['runs', 'tableRows', 'tableMb', 'heapMb', 'p50', 'p99'],
    variants: [{ name: 'slice', task: 'soak', options, isMillraceOnly: true, isOnce: true }],
    goals: [
      flat('tableRows', 1.1),
      flat('tableMb', 1.2),
      flat('heapMb', 1.1),
      flat('p50', 1.2),
      flat('p99', 1.5),
    ],
  }
}

/** The task returns all slices in one result. This makes a sample of each. */
export function splitSlices(sample: Sample): readonly Sample[] {
  return Array.from({ length: SLICES }, (_, index) => {
    const prefix = `${index + 1}:`
    const entries = Object.entries(sample.figures)
      .filter(([name]) => name.startsWith(prefix))
      .map(([name, value]) => [name.slice(prefix.length), value] as const)
    return { ...sample, variant: `slice ${index + 1}`, figures: Object.fromEntries(entries) }
  })
}

function flat(figure: Figure, tolerance: number): Goal {
  function medianOf(slices: readonly number[], at: Lookup): number | null {
    const values = slices.flatMap((slice) => at(`slice ${slice}`, figure) ?? [])
    return values.length < slices.length ? null : median(values)
  }
  return {
    what: `flat, last third ÷ middle third: ${HEADINGS[figure]}`,
    bound: atMost(tolerance),
    measure: (at) => divide(medianOf(LAST, at), medianOf(MIDDLE, at)),
  }
}
