import type { Scenario } from '../scenario.ts'
import { crontab } from './crontab.ts'
import { jobs } from './jobs.ts'
import { keys } from './keys.ts'
import { operations } from './operations.ts'
import type { GraphileSide } from './side.ts'

export const graphileScenarios: readonly Scenario<GraphileSide>[] = [
  ...jobs,
  ...keys,
  ...crontab,
  ...operations,
]
