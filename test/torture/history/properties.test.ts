// @module-tag slow
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Fact } from './fact.ts'
import { checkHistory } from './check.ts'
import { buildHistory, histories } from './generated.ts'
import { MUTATIONS } from './mutations.ts'

test('a history that keeps all promises has no violations', async () => {
  await fc.assert(
    fc.property(histories, (spec) => {
      expect(checkHistory(buildHistory(spec))).toEqual([])
    }),
    { numRuns: 300 },
  )
})

test.each([...MUTATIONS])('the checker detects in any history that %s', async (_what, mutation) => {
  let mutated = 0
  await fc.assert(
    fc.property(histories, fc.nat(), (spec, which) => {
      const facts: readonly Fact[] = buildHistory(spec)
      const mutant = mutation(facts, which)
      if (mutant === undefined) return
      mutated += 1
      expect(checkHistory(mutant)).not.toEqual([])
    }),
    { numRuns: 60 },
  )
  expect(mutated, 'histories that the mutation applied to').toBeGreaterThan(10)
})
