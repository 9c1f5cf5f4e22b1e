// @module-tag slow
import { test } from 'vitest'
import { JOB_SCENARIOS } from './job-scenarios.ts'
import { runOutageScenario } from './scenario.ts'

test.each(JOB_SCENARIOS)('$at.0: $title', runOutageScenario)
