import type { Scenario } from '../scenario.ts'
import { failures } from './failures.ts'
import { operations } from './operations.ts'
import { policies } from './policies.ts'
import { schedules } from './schedules.ts'
import { sending } from './sending.ts'
import type { PgBossSide } from './side.ts'

export const pgBossScenarios: readonly Scenario<PgBossSide>[] = [
  ...sending,
  ...failures,
  ...policies,
  ...schedules,
  ...operations,
]
