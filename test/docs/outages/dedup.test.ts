// @module-tag slow
import { expect, test } from 'vitest'
import { DEDUP_SCENARIOS } from './dedup-scenarios.ts'
import { runOutageScenario } from './scenario.ts'

test.each(DEDUP_SCENARIOS)('$at.0: $title', async (scenario) => {
  expect.hasAssertions()
  await runOutageScenario(scenario)
})
