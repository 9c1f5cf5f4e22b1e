// The tasks of the production cases. Each takes a session, the options of a variant, and the window.
import { connections } from './connections.mjs'
import { drain } from './drain.mjs'
import { keyed } from './keyed.mjs'
import { cleaner, idle, schedules } from './maintenance.mjs'
import { frozen, paced } from './paced.mjs'
import { soak } from './soak.mjs'
import { trigger } from './trigger.mjs'
import { userSql } from './user-sql.mjs'

export const tasks = {
  cleaner,
  connections,
  drain,
  frozen,
  idle,
  keyed,
  paced,
  schedules,
  soak,
  trigger,
  userSql,
}
