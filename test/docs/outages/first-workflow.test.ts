import { expect, test } from 'vitest'
import { FIRST_WORKFLOW } from './first-workflow.ts'
import { runOutageScenario } from './scenario.ts'

test('the first workflow of the guide survives an outage, and delays no other job', async () => {
  expect.hasAssertions()
  await runOutageScenario(FIRST_WORKFLOW)
})
