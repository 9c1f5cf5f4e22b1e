// @module-tag slow
import { expect, test } from 'vitest'
import { JOB_SCENARIOS } from './job-scenarios.ts'
import { MIGRATION_SCENARIOS } from './migration-scenarios.ts'
import { runScenario } from './scenario.ts'

test.each([...JOB_SCENARIOS, ...MIGRATION_SCENARIOS])('$at.0: $title', async (scenario) => {
  expect(await runScenario(scenario)).toEqual([])
})
