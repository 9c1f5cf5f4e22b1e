import { chosenFeatures, combinationOf, conflictOf } from './combinations.ts'
import type { Combination } from './dimensions.ts'

/** Runs the candidates, and returns those that fail in the same way. */
export type Rerun = (candidates: readonly Combination[]) => Promise<readonly Combination[]>

/** Removes features until the failure needs each one that is left. */
export async function shrink(failing: Combination, rerun: Rerun): Promise<Combination> {
  const features = chosenFeatures(failing)
  const without = (removals: readonly (readonly string[])[]): Promise<readonly Combination[]> =>
    rerun(
      removals
        .map((removed) => combinationOf(features.filter((each) => !removed.includes(each))))
        .filter((candidate) => conflictOf(candidate) === undefined),
    )
  // Many candidates take no longer than one, so a round tries every feature, and then the
  // unnecessary ones together.
  const smaller = await without(features.map((feature) => [feature]))
  const unnecessary = features.filter((feature) =>
    smaller.some((each) => !chosenFeatures(each).includes(feature)),
  )
  const together = await without(unnecessary.slice(1).map((_, at) => unnecessary.slice(0, at + 2)))
  const [smallest] = [...smaller, ...together].toSorted(bySize)
  return smallest === undefined ? failing : shrink(smallest, rerun)
}

export function bySize(a: Combination, b: Combination): number {
  return chosenFeatures(a).length - chosenFeatures(b).length
}
