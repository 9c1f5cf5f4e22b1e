import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Fact } from './fact.ts'
import { faultsOf } from './faults.ts'
import { buildHistory, histories } from './drawn.ts'
import { MUTATIONS } from './mutations.ts'

test('a history that keeps all promises has no faults', () => {
  fc.assert(
    fc.property(histories, (spec) => {
      expect(faultsOf(buildHistory(spec))).toEqual([])
    }),
    { numRuns: 300 },
  )
})

test.each([...MUTATIONS])('in any history it is found that %s', (_what, mutation) => {
  let mutated = 0
  fc.assert(
    fc.property(histories, fc.nat(), (spec, which) => {
      const facts: readonly Fact[] = buildHistory(spec)
      const mutant = mutation(facts, which)
      if (mutant === undefined) return
      mutated += 1
      expect(faultsOf(mutant)).not.toEqual([])
    }),
    { numRuns: 60 },
  )
  expect(mutated, 'histories that the fault could be planted in').toBeGreaterThan(10)
})
