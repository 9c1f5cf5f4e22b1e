import { copyJob } from '../../../src/jobs/change/copy-statements.ts'
import { listDecisions, pruneDecisions } from '../../../src/journal/decisions.ts'
import * as queueing from '../../../src/queues/statements.ts'
import * as replicas from '../../../src/worker/claim/replica-statements.ts'
import { listWorkers } from '../../../src/worker/inspect/worker-statements.ts'
import * as present from '../../../src/worker/maintenance/heartbeat-statements.ts'
import { JOB } from '../plans/column-shapes.ts'
import { columnsOf } from './columns-of.ts'
import type { Described } from './columns-of.ts'
import { lastFiredJobs } from '../../../src/schedules/overview-statements.ts'

const WORKER = {
  ...JOB,
  holder: 'text',
  began_at: 'float8',
  seen_at: 'float8',
  is_alive: 'bool',
  concurrency: 'int4',
  busy: 'int4',
  queues: 'text',
  kinds: 'text',
  stall: 'text',
} as const

/** The columns of the statements for people who operate workers. */
export const operationColumns: readonly Described[] = [
  columnsOf(copyJob, { kind: 'text', queue: 'text', is_new: 'bool' }),
  columnsOf(lastFiredJobs, JOB),
  columnsOf(listWorkers, WORKER),
  columnsOf(present.tellWorker, { worker: 'text' }),
  columnsOf(present.noteStall, {}),
  columnsOf(present.olderWorkers, { worker: 'text' }),
  columnsOf(replicas.workerReplicas, { worker: 'text' }),
  columnsOf(replicas.announceWorker, { sent: 'int4' }),
  columnsOf(present.workerConnections, {
    workers: 'int4',
    needed: 'float8',
    with_transactions: 'float8',
  }),
  columnsOf(present.forgetWorker, { worker: 'text' }),
  columnsOf(queueing.readQueues, { queue: 'text', paused_at: 'float8', defaults: 'text' }),
  columnsOf(queueing.listQueues, {
    queue: 'text',
    paused_at: 'float8',
    paused_by: 'text',
    paused_why: 'text',
    defaults: 'text',
  }),
  columnsOf(listDecisions, {
    entry: 'text',
    at: 'float8',
    what: 'text',
    name: 'text',
    job_id: 'text',
    decided_by: 'text',
    why: 'text',
  }),
  columnsOf(pruneDecisions, { pruned: 'int4' }),
  columnsOf(queueing.nextJobs, JOB),
  columnsOf(queueing.queueInUse, { is_used: 'bool' }),
  columnsOf(queueing.pauseQueue, { queue: 'text' }),
  columnsOf(queueing.resumeQueue, { queue: 'text' }),
  columnsOf(queueing.setQueueDefaults, { queue: 'text' }),
]
