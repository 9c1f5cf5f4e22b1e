// @module-tag slow
import { expect, test } from 'vitest'
import { JOB_SCENARIOS } from './job-scenarios.ts'
import { runOutageScenario } from './scenario.ts'

test.each(JOB_SCENARIOS)('$at.0: $title', async (scenario) => {
  expect.hasAssertions()
  await runOutageScenario(scenario)
})
