import { channel } from 'node:diagnostics_channel'
import type { Channel } from 'node:diagnostics_channel'
import type { Origin } from './telemetry.ts'
import type { TracedJob } from './tracing.ts'
import type { RecordedError } from '../recorded-error.ts'
import type { StoredQueue } from '../stored-queue.ts'
import { queueFields } from '../stored-queue.ts'

// Job events go to `node:diagnostics_channel`, to the counts in `rollups`, and with `open({ events: true })` to other
// processes.

/**
 * The name of a job event, as published on the diagnostics channel `millrace:job`. The process that
 * changed a job publishes the event, after the commit. Events from different connections may arrive
 * out of order: the start of a run may come before the end of the run before it. Compare `run` to
 * see which is newer.
 *
 * Without subscribers an event costs only a small object and a check of a flag, so it is published
 * for every job.
 */
export type JobEventName =
  | 'created'
  | 'started'
  | 'completed'
  | 'retried'
  | 'paused'
  | 'released'
  | 'recovered'
  | 'merged'
  | 'cancelled'
  | 'dead'

/**
 * A message on the diagnostics channel `millrace:job`. It never contains payloads, results or
 * errors, which are in the job's record and journal.
 */
export interface JobEvent {
  readonly origin: Origin
  readonly event: JobEventName
  readonly id: string
  readonly kind: string
  readonly queue: string
  /** The group (such as a tenant) within the queue. Absent if there is none. */
  readonly group?: string
  /** The run that the event is about, or the last run before it. 0 if the job has not run yet. */
  readonly run: number
  /**
   * The worker of the run; for `recovered`, the worker that was lost. Null if the event is not
   * about a run.
   */
  readonly worker: string | null
  /**
   * For `merged`: the id that `enqueue` had generated for the job that was merged into this one.
   * Otherwise null.
   */
  readonly asked: string | null
  /**
   * Whether the change was made in a transaction that was still open. No event reports a rollback.
   */
  readonly inTransaction: boolean
  /** When the event was published, by the client's clock. */
  readonly at: Date
}

/** What the code that emits an event knows of the job. */
export interface EventJob {
  readonly id: string
  readonly kind: string
  readonly queue: StoredQueue
  readonly run?: number
  readonly worker?: string
  readonly asked?: string
  readonly inTransaction?: boolean
  /** For `started`: how long the job was due before, in milliseconds. For listeners in this process only. */
  readonly waitedMs?: number | undefined
  /** At the end of a run: how long its handler ran, in milliseconds. For listeners in this process only. */
  readonly ranMs?: number | undefined
  /** The run has ended because its lease expired. For listeners in this process only. */
  readonly isLost?: boolean | undefined
  /** The outcome of the run, for listeners in this process only. */
  readonly update?: EventOutcome | undefined
}

/** The outcome of a run, as it was written to the database. */
export interface EventOutcome {
  readonly reason?: string | undefined
  /** When the job runs next: after a delay, or at a time in milliseconds since the Unix epoch. */
  readonly delay_ms?: number | undefined
  readonly due_ms?: number | undefined
  /** JSON of a `RecordedError`. */
  readonly error?: string | undefined
  /** The run has failed only because an attempt of a step did, which is logged already. Not stored. */
  readonly isStepFailure?: boolean | undefined
}

/** The events of one client. */
export interface JobEvents {
  emit(event: JobEventName, job: EventJob): void
  /** Calls `listener` for each event of this client. The returned function ends the subscription. */
  subscribe(listener: (event: JobEventName, job: EventJob) => void): () => void
  /** An attempt of a step has failed. It is no `JobEventName`, because the job's state has not changed. */
  emitStepFailure(job: StepFailureEvent): void
  subscribeToStepFailures(listener: (job: StepFailureEvent) => void): () => void
}

export interface AttemptFailure {
  readonly step: string
  readonly attempt: number
  readonly run: number
  readonly error: RecordedError
  /** The backoff. Absent after the last attempt. */
  readonly retryInMs?: number
}

type StepFailureEvent = TracedJob & AttemptFailure & { readonly worker: string }

export const jobChannel: Channel = channel('millrace:job')

export function createJobEvents(origin: Origin, now: () => number): JobEvents {
  const listeners = new Set<(event: JobEventName, job: EventJob) => void>()
  const stepListeners = new Set<(job: StepFailureEvent) => void>()
  return {
    emit(event, job) {
      for (const listener of listeners) listener(event, job)
      if (jobChannel.hasSubscribers) jobChannel.publish(messageOf(event, job, { origin, now }))
    },
    subscribe(listener) {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
    emitStepFailure(job) {
      for (const listener of stepListeners) listener(job)
    },
    subscribeToStepFailures(listener) {
      stepListeners.add(listener)
      return () => stepListeners.delete(listener)
    },
  }
}

function messageOf(
  event: JobEventName,
  job: EventJob,
  { origin, now }: { readonly origin: Origin; readonly now: () => number },
): JobEvent {
  const { id, kind, queue, run = 0, worker = null, asked = null, inTransaction = false } = job
  return {
    origin,
    event,
    id,
    kind,
    ...queueFields(queue),
    run,
    worker,
    asked,
    inTransaction,
    at: new Date(now()),
  }
}
