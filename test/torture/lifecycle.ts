import { startServer } from '../support/postgres-server.ts'
import { createLifecycleMill } from '../properties/lifecycle-mill.ts'
import { checkAgainstModel } from '../properties/lifecycle-property.ts'
import type { Counts } from '../properties/lifecycle-sequence.ts'

export interface LifecycleOptions {
  readonly seed: number
  readonly sequences: number
}

/**
 * Checks Millrace against the lifecycle model of `test/properties`, with more and longer sequences.
 * If they differ, throws with the shortest script found.
 */
export async function lifecycle({ seed, sequences }: LifecycleOptions): Promise<Counts> {
  await using server = await startServer({ settings: { max_connections: '50' } })
  await using mill = await createLifecycleMill(await server.createDatabase('lifecycle'))
  // Awaited here, because the mill is closed when this function returns.
  return await checkAgainstModel(mill, { seed, sequences, maxActions: 120 })
}

/** The counts as text, with the most frequent action first. */
export function countsText({ sequences, actions, runs, by }: Counts): string {
  const rows = [...by].toSorted(([, a], [, b]) => b - a)
  const lines = rows.map(([what, count]) => `  ${String(count).padStart(9)} ${what}`)
  return [
    `${sequences} sequences, ${actions} actions, ${runs} runs started; after each action the result, every job and the invariants matched the model`,
    ...lines,
  ].join('\n')
}
