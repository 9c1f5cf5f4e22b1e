// @module-tag slow
import { expect, test } from 'vitest'
import { WORKFLOW_SCENARIOS } from './workflow-scenarios.ts'
import { runOutageScenario } from './scenario.ts'

test.each(WORKFLOW_SCENARIOS)('$at.0: $title', async (scenario) => {
  expect.hasAssertions()
  await runOutageScenario(scenario)
})
