// The tasks of the production cases. Each takes a session, the options of a variant, and the window.
import { drain as groupDrain } from '../../limits/tasks/drain.mjs'
import { commits } from './commits.mjs'
import { connections } from './connections.mjs'
import { drain } from './drain.mjs'
import { keyed } from './keyed.mjs'
import { list } from './list.mjs'
import { lowRate } from './low-rate.mjs'
import { cleaner, idle, schedules } from './maintenance.mjs'
import { oneKey } from './one-key.mjs'
import { frozen, paced } from './paced.mjs'
import { soak } from './soak.mjs'
import { coldStart, migrate } from './start.mjs'
import { trigger } from './trigger.mjs'
import { userSql } from './user-sql.mjs'

export const tasks = {
  cleaner,
  coldStart,
  commits,
  connections,
  drain,
  frozen,
  groupDrain,
  idle,
  keyed,
  list,
  lowRate,
  migrate,
  oneKey,
  paced,
  schedules,
  soak,
  trigger,
  userSql,
}
