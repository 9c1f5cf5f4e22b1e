// @module-tag slow
import { expect, test } from 'vitest'
import { FIRST_WORKFLOW } from './first-workflow.ts'
import { WORKFLOW_SCENARIOS } from './workflow-scenarios.ts'
import { runOutageScenario } from './scenario.ts'

test.each([FIRST_WORKFLOW, ...WORKFLOW_SCENARIOS])('$at.0: $title', async (scenario) => {
  expect.hasAssertions()
  await runOutageScenario(scenario)
})
