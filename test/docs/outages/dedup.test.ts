// @module-tag slow
import { test } from 'vitest'
import { DEDUP_SCENARIOS } from './dedup-scenarios.ts'
import { runOutageScenario } from './scenario.ts'

test.each(DEDUP_SCENARIOS)('$at.0: $title', runOutageScenario)
