import type { Scenario } from '../scenario.ts'
import { failures } from './failures.ts'
import { jobs } from './jobs.ts'
import { limits } from './limits.ts'
import { operations } from './operations.ts'
import { records } from './records.ts'
import { schedulers } from './schedulers.ts'
import { keys } from './keys.ts'
import type { BullmqSide } from './side.ts'

export const bullmqScenarios: readonly Scenario<BullmqSide>[] = [
  ...jobs,
  ...keys,
  ...failures,
  ...limits,
  ...schedulers,
  ...operations,
  ...records,
]
