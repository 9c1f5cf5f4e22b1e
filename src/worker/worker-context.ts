import { processName } from '../core/process-name.ts'
import { FLEET_WORKER } from '../core/contracts/stored-markers.ts'
import type { JobTracing } from '../core/contracts/tracing.ts'
import type { Executor, Runner } from '../database/connections/executor.ts'
import type { Queryable } from '../database/database.ts'
import type { Notifier } from '../database/notifier/notifier.ts'
import type { JobKind } from '../jobs/define/kind.ts'
import type { Starters } from '../jobs/enqueue/direct-start.ts'
import type { NewJob } from '../jobs/enqueue/new-job.ts'
import type { TransactionProducer } from './transaction/transaction-producer.ts'
import type { EnqueueResult } from '../jobs/job.ts'
import type { QueueSettings } from '../queues/queue-settings.ts'

/** A worker that has not reported for twice as long counts as dead. */
export const HEARTBEAT_INTERVAL_MS = 60_000

/** What a worker needs from the client that it belongs to. */
export interface WorkerContext {
  readonly executor: Executor
  /** The value of `run.member`. */
  readonly member?: string | undefined
  readonly notifier: Notifier
  readonly queueSettings: QueueSettings
  /** Jobs due until then are announced by a notification; workers find later ones by polling. */
  readonly hintUntil: () => string
  /** How often the client's clock was found wrong. */
  readonly clockJumps: () => number
  /** Checks a job that a run enqueues, as the client checks its own. */
  readonly prepareJob: (kind: JobKind, input: unknown, options: object) => NewJob | Promise<NewJob>
  /** The limit for the result of a step, in bytes. */
  readonly maxPayload: number
  /** Undefined: nothing is traced. */
  readonly tracing: JobTracing | undefined
  /** Here a worker offers to start jobs as soon as they are inserted. */
  readonly starters: Starters
  /** Inserts jobs in a transaction. */
  readonly writeJobs: (runner: Runner, jobs: readonly NewJob[]) => Promise<readonly EnqueueResult[]>
  readonly writeJob: (runner: Runner, job: NewJob) => Promise<EnqueueResult>
  /** Replaces these members in work that the worker does for all clients. They notify even with `wake: 'poll'`. */
  readonly forMaintenance: Pick<WorkerContext, 'hintUntil' | 'writeJob' | 'writeJobs'>
  /** Assigns offsets to events in streams that have no reader. */
  readonly sequenceStreams: (isStopped: () => boolean) => Promise<void>
  /** A producer that writes in a transaction. */
  readonly producerOn: (transaction: Queryable) => TransactionProducer
  /** The worker neither claims nor does maintenance. `drain()` of `millrace/testing` does both, step by step. */
  readonly isStepped?: true
  /** It runs until it is idle, so its declarations do not replace those of other workers. */
  readonly isOneOff?: boolean
}

/** What many parts of a worker need. */
export interface SharedValues
  extends Pick<WorkerContext, 'executor' | 'hintUntil'>, Pick<Executor, 'clock' | 'events'> {
  /** Its name, which guards its writes. */
  readonly worker: string
  /** Aborts at the end of a shutdown. */
  readonly signal: AbortSignal
}

export type Shared<Key extends keyof SharedValues> = Pick<SharedValues, Key>

/** The name of a worker: human-readable and unique. */
export function workerId(random: string, isInFleet = false): string {
  return `${processName()}:${isInFleet ? FLEET_WORKER : ''}${random}`
}

export function isFleetWorker(id: string): boolean {
  return id.startsWith(FLEET_WORKER, id.lastIndexOf(':') + 1)
}
