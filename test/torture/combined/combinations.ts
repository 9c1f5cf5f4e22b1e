import { seededRandom } from '../random.ts'
import type { Random } from '../random.ts'
import { CONSTRAINTS, DIMENSIONS, PINNED } from './dimensions.ts'
import type { Combination } from './dimensions.ts'

/** A dimension with one of its values, such as `dedup=live`. */
type Feature = string
/** The features that are still possible, for each dimension. */
type Domains = readonly (readonly Feature[])[]

const DOMAINS = domainsOf(DIMENSIONS)
const DEFAULTS = DOMAINS.flatMap((domain) => domain.slice(0, 1))
const CONFLICTS = new Set(
  CONSTRAINTS.flatMap(([values, required]) => {
    const excluded = domainsOf(required).flatMap((allowed) =>
      DOMAINS.filter((domain) => domain.some((feature) => allowed.includes(feature)))
        .flat()
        .filter((feature) => !allowed.includes(feature)),
    )
    const features = domainsOf(values).flat()
    return features.flatMap((one) => excluded.map((other) => keyOf([one, other])))
  }),
)

export const PINNED_COMBINATIONS: readonly Combination[] = PINNED.flatMap(expand)

/** A covering array: every valid set of `strength` features occurs in at least one combination. */
export function coveringArray(seed: number, strength: number): readonly Combination[] {
  const random = seededRandom(seed)
  const rows = [...PINNED_COMBINATIONS]
  const covered = new Set(rows.flatMap((row) => tuplesOf(row, strength)))
  // Each row starts from an uncovered tuple, and adds the features that cover most others.
  function rank(domain: readonly Feature[], chosen: readonly Feature[]): readonly Feature[] {
    const others = subsets(chosen, strength - 1)
    const gainOf = (feature: Feature): number =>
      others.filter((other) => !covered.has(keyOf([...other, feature]))).length
    // Ties favour the default, because many features exempt a job from the promises of others.
    return sortedBy(domain, (each) => -gainOf(each) - (isFavoured(each, random) ? 0.99 : random()))
  }
  for (const tuple of sortedBy(subsets(DOMAINS, strength).flatMap(product), random)) {
    if (covered.has(keyOf(tuple))) continue
    const fixed = tuple.map((feature) => [feature])
    const free = DOMAINS.filter((domain) => !tuple.some((feature) => domain.includes(feature)))
    const features = complete([], [...fixed, ...sortedBy(free, random)], rank)
    if (features === undefined) continue
    const row = combinationOf(features)
    rows.push(row)
    for (const key of tuplesOf(row, strength)) covered.add(key)
  }
  return rows
}

/** The sets of `strength` features that occur in the combination. */
export function tuplesOf(combination: Combination, strength: number): readonly string[] {
  return subsets(featuresOf(combination), strength).map(keyOf)
}

/** The features that differ from the defaults. */
export function chosenFeatures(combination: Combination): readonly Feature[] {
  return featuresOf(combination).filter((feature) => !DEFAULTS.includes(feature))
}

export function combinationText(combination: Combination): string {
  return chosenFeatures(combination).join(',') || 'event=none'
}

/** Reads the result of `combinationText`. Throws if the combination is not valid. */
export function parseCombination(text: string): Combination {
  const features = text.split(',')
  const unknown = features.find((feature) => !DOMAINS.flat().includes(feature))
  if (unknown !== undefined) {
    const [name] = unknown.split('=')
    const values = DOMAINS.flat().filter((feature) => feature.startsWith(`${name}=`))
    const valid = values.length > 0 ? values : Object.keys(DIMENSIONS)
    throw new RangeError(`"${unknown}" is not in dimensions.ts. Use one of: ${valid.join(', ')}`)
  }
  const combination = combinationOf(features)
  const conflict = conflictOf(combination)
  if (conflict !== undefined) throw new RangeError(`${conflict} cannot be combined`)
  return combination
}

export function conflictOf(combination: Combination): string | undefined {
  return tuplesOf(combination, 2).find((pair) => CONFLICTS.has(pair))
}

/** Uses the default of each dimension that has no feature. */
export function combinationOf(features: readonly Feature[]): Combination {
  return Object.fromEntries([...DEFAULTS, ...features].map((feature) => feature.split('=')))
}

/** The valid combinations of a text with alternatives, such as `event=kill|deploy`. */
function expand(text: string): readonly Combination[] {
  const domains = text.split(',').map((part) => {
    const [name, values = ''] = part.split('=')
    return values.split('|').map((value) => `${name}=${value}`)
  })
  const valid = product(domains).filter((features) => !conflictOf(combinationOf(features)))
  if (valid.length === 0) throw new RangeError(`${text} has no valid combination`)
  return valid.map((features) => parseCombination(features.join()))
}

function complete(
  chosen: readonly Feature[],
  [domain, ...rest]: Domains,
  rank: (domain: readonly Feature[], chosen: readonly Feature[]) => readonly Feature[],
): readonly Feature[] | undefined {
  if (domain === undefined) return chosen
  for (const feature of rank(domain, chosen)) {
    const left = rest.map((each) => each.filter((other) => !CONFLICTS.has(keyOf([feature, other]))))
    // Forced choices come first, so that a contradiction is found without a long search.
    const ordered = sortedBy(left, ({ length }) => Math.min(length, 2))
    const row = complete([...chosen, feature], ordered, rank)
    if (row !== undefined) return row
  }
  return undefined
}

function isFavoured(feature: Feature, random: Random): boolean {
  return DEFAULTS.includes(feature) && random() < 0.5
}

function domainsOf(values: Readonly<Record<string, readonly string[]>>): Domains {
  return Object.entries(values).map(([name, all]) => all.map((value) => `${name}=${value}`))
}

function featuresOf(combination: Combination): readonly Feature[] {
  return Object.entries(combination).map(([name, value]) => `${name}=${value}`)
}

function keyOf(features: readonly Feature[]): string {
  return features.toSorted().join(',')
}

function subsets<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  if (size === 0) return [[]]
  return items.flatMap((item, index) =>
    subsets(items.slice(index + 1), size - 1).map((rest) => [item, ...rest]),
  )
}

function product([first, ...rest]: Domains): Domains {
  if (first === undefined) return [[]]
  return product(rest).flatMap((others) => first.map((feature) => [feature, ...others]))
}

function sortedBy<T>(items: readonly T[], score: (item: T) => number): readonly T[] {
  return items
    .map((item) => ({ item, score: score(item) }))
    .toSorted((a, b) => a.score - b.score)
    .map(({ item }) => item)
}
