import { crowdedQueues } from '../../../src/health/attention/facts-statements.ts'
import { acknowledgeJobs } from '../../../src/jobs/change/acknowledge-statements.ts'
import { blockedMessages } from '../../../src/jobs/inspect/blocked-messages.ts'
import { queueBacklog, rankGroups } from '../../../src/queues/backlog-statements.ts'
import {
  declareLimits,
  holdQueue,
  overrideLimits,
  pruneLimits,
} from '../../../src/queues/limit-statements.ts'
import {
  listGroups,
  restrictedQueues,
  stoppedQueues,
} from '../../../src/queues/status-statements.ts'
import {
  announceSlots,
  claimLimitedJobs,
  claimMeteredJobs,
  claimSlotJobs,
  includeRunningJobs,
  readClaimedJobs,
} from '../../../src/worker/claim/limits/limit-statements.ts'
import { dueSlots, offerSlots } from '../../../src/worker/claim/limits/slot-statements.ts'
import { quotaUse } from '../../../src/worker/claim/turns/quota-statements.ts'
import { startDelays } from '../../../src/worker/control/due-jobs.ts'
import { columnsOf } from './columns-of.ts'
import type { Described } from './columns-of.ts'

const JOBS = {
  ids: 'text',
  due: 'text',
  unusual: 'text',
  body_ids: 'text',
  created: 'text',
  payloads: 'text',
  stamps: 'text',
} as const

const GROUP = {
  queue: 'text',
  running: 'float8',
  due: 'float8',
  oldest_due_at: 'float8',
  is_paused: 'bool',
  held_until: 'float8',
  override: 'text',
} as const

const CLAIM = {
  ...JOBS,
  is_whole: 'bool',
  is_truncated: 'bool',
  may_prefetch: 'bool',
  states: 'text',
} as const

export const limitColumns: readonly Described[] = [
  columnsOf(claimLimitedJobs, CLAIM),
  columnsOf(claimMeteredJobs, CLAIM),
  columnsOf(claimSlotJobs, CLAIM),
  columnsOf(dueSlots, { slot: 'text', queue: 'text', due_at: 'float8' }),
  columnsOf(offerSlots, { offered: 'int4', overtaken: 'text' }),
  columnsOf(readClaimedJobs, JOBS),
  columnsOf(startDelays, { queue: 'text', wait_ms: 'float8' }),
  columnsOf(quotaUse, {
    tokens: 'float8',
    tokens_per_ms: 'float8',
    bucket_size: 'float8',
    open_group: 'int4',
    busy_ms: 'float8',
  }),
  columnsOf(announceSlots, { sent: 'int4' }),
  columnsOf(includeRunningJobs, { is_done: 'bool' }),
  columnsOf(declareLimits, { queue: 'text' }),
  columnsOf(overrideLimits, { queue: 'text' }),
  columnsOf(holdQueue, { sent: 'int4' }),
  columnsOf(pruneLimits, { pruned: 'int4' }),
  columnsOf(crowdedQueues, { queue: 'text' }),
  columnsOf(stoppedQueues, { queue: 'text', paused_at: 'float8', held_until: 'float8' }),
  columnsOf(listGroups, GROUP),
  columnsOf(rankGroups, GROUP),
  columnsOf(queueBacklog, {
    queue: 'text',
    due: 'float8',
    mean_cost: 'float8',
    mean_run_ms: 'float8',
    running: 'int4',
    concurrency: 'int4',
    tokens: 'float8',
    tokens_per_ms: 'float8',
    held_until: 'float8',
  }),
  columnsOf(acknowledgeJobs, { job_id: 'text', is_changed: 'bool', decision: 'text' }),
  columnsOf(blockedMessages, { waiting: 'int4', is_exact: 'bool', next: 'text' }),
  columnsOf(restrictedQueues, {
    queue: 'text',
    declared: 'text',
    override: 'text',
    override_by: 'text',
    override_why: 'text',
    held_until: 'float8',
    running: 'float8',
    startable: 'float8',
    holding: 'float8',
    is_waiting: 'bool',
    uncounted: 'text',
  }),
]
