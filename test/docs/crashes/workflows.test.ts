// @module-tag slow
import { expect, test } from 'vitest'
import { runScenario } from './scenario.ts'
import { WORKFLOW_SCENARIOS } from './workflow-scenarios.ts'

test.each(WORKFLOW_SCENARIOS)('$at.0: $title', { timeout: 300_000 }, async (scenario) => {
  expect(await runScenario(scenario)).toEqual([])
})
