import type { TestOptions } from 'vitest'

/** How often the recipes' races are repeated. */
export const ROUNDS: number = Number(process.env['MILLRACE_RECIPE_ROUNDS'] ?? 4)

export const RACE_OPTIONS: TestOptions = { tags: ['slow'], timeout: 120_000 + ROUNDS * 5_000 }

/** Shows how often each outcome occurred, such as `ada: 3, bob: 1`. */
export function formatCounts(outcomes: readonly string[]): string {
  return [...new Set(outcomes)]
    .toSorted()
    .map((outcome) => `${outcome}: ${outcomes.filter((each) => each === outcome).length}`)
    .join(', ')
}
