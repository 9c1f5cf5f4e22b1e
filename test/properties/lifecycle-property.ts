import * as fc from 'fast-check'
import { actionSpecs } from './lifecycle-actions.ts'
import type { ActionSpec } from './lifecycle-actions.ts'
import type { LifecycleMill } from './lifecycle-mill.ts'
import { runSequence } from './lifecycle-sequence.ts'
import type { Counts } from './lifecycle-sequence.ts'

export interface LifecycleOptions {
  readonly sequences: number
  /** The length of the longest sequence. */
  readonly maxActions: number
  readonly seed?: number
  readonly actions?: fc.Arbitrary<ActionSpec>
}

// A minute of shrinking is usually enough.
const SHRINK_TIMEOUT_MS = 60_000

/**
 * Generates sequences and checks each against the model. If they differ, throws with the seed, and the shortest
 * script found as the cause. Concurrent actions may interleave differently when it is replayed.
 */
export async function checkAgainstModel(
  mill: LifecycleMill,
  options: LifecycleOptions,
): Promise<Counts> {
  const { sequences, maxActions, seed } = options
  const counts: Counts = { sequences: 0, actions: 0, runs: 0, by: new Map() }
  const generated = fc.array(options.actions ?? actionSpecs, {
    minLength: Math.ceil(maxActions / 4),
    maxLength: maxActions,
    size: 'max',
  })
  let shrinkUntil = Number.POSITIVE_INFINITY
  async function holds(each: readonly ActionSpec[]): Promise<void> {
    // After the timeout every candidate passes, which ends the shrinking.
    if (performance.now() > shrinkUntil) return
    try {
      await runSequence(mill, each, counts)
    } catch (error) {
      shrinkUntil = Math.min(shrinkUntil, performance.now() + SHRINK_TIMEOUT_MS)
      throw error
    }
  }
  await fc.assert(fc.property(generated, holds), {
    numRuns: sequences,
    ...(seed === undefined ? {} : { seed }),
  })
  return counts
}
