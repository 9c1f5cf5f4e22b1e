// @module-tag slow
import { expect, test } from 'vitest'
import { runScenario } from '../docs/crashes/scenario.ts'
import { EXAMPLE_SCENARIOS } from './crash-scenarios.ts'

test.each(EXAMPLE_SCENARIOS)('$at.0: $title', async (scenario) => {
  expect(await runScenario(scenario)).toEqual([])
})
