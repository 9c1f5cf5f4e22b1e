import type { CarryOf, JobKind, Progress, RecordedError, StoredResultOf } from '../index.ts'

/** One run, as the database has recorded it. */
export interface RunReport {
  /** The id of the job. */
  readonly id: string
  readonly kind: string
  readonly queue: string
  /** Absent if the job has no group. */
  readonly group?: string
  readonly input: unknown
  /** 1 for the first run of the job. */
  readonly run: number
  readonly outcome:
    | 'completed'
    | 'retried'
    | 'paused'
    | 'dead'
    | 'cancelled'
    | 'released'
    | 'stale-recovered'
  /** When the run ended. */
  readonly at: Date
  /** When the job runs again. Null: it has ended. The latest possible `Date`: it waits for a signal or a child. */
  readonly dueAt: Date | null
  /** Null unless the job completed and its kind declares a result. */
  readonly result: unknown
  readonly error: RecordedError | null
  readonly note: string | null
  readonly attachment: unknown
}

/** What a worker would record of a run. */
export interface HandlerReport<K extends JobKind = JobKind> {
  readonly outcome: 'completed' | 'retried' | 'paused' | 'dead' | 'released'
  /** Null unless the job completed and its kind declares a result. */
  readonly result: StoredResultOf<K> | null
  readonly error: RecordedError | null
  /** When the job would run again after a failure or a pause. */
  readonly dueAt: Date | null
  /** What the next run would get. Null: no carry was stored. */
  readonly carry: CarryOf<K> | null
  readonly note: string | null
  readonly attachment: unknown
  /** The last progress that the handler reported. */
  readonly progress: Progress | null
  /** The lines of `run.log`. Absent if there are none. */
  readonly log?: readonly string[]
  /** Only after `run.restart`, with the outcome `paused`. */
  readonly restart?: { readonly input: unknown }
  /** The jobs of `run.enqueue`. A run that failed enqueues none. */
  readonly enqueued: readonly EnqueuedJob[]
}

export interface EnqueuedJob {
  readonly kind: string
  readonly input: unknown
  readonly queue: string
  /** Absent if the job has no group. */
  readonly group?: string
  readonly priority: number
  readonly dueAt: Date
}

export type LeakType = 'pending' | 'running' | 'dead' | 'lock' | 'consumer' | 'worker'

/** Something that a test has left behind. */
export interface Leak {
  readonly type: LeakType
  /** The kind of the job, the name of the lock or consumer, or the id of the worker. */
  readonly name: string
  readonly message: string
}
