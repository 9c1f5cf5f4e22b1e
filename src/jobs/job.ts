import type { RecordedError } from '../core/recorded-error.ts'

/** The state of a job. `pending` and `running` jobs are live, and the others have ended. */
export type JobState = 'pending' | 'running' | 'completed' | 'dead' | 'cancelled'

/**
 * What `enqueue` did. `inserted` means that it created a job. Otherwise it found a job with the
 * same deduplication key or id, and `kept` it unchanged, `replaced` its input, or `merged` both
 * inputs.
 */
export type EnqueueOutcome = 'inserted' | 'kept' | 'replaced' | 'merged'

/** The result of `enqueue`. */
export interface EnqueueResult {
  /** The id of the job that will do the work: the new job, or the existing duplicate. */
  readonly id: string
  /** Whether a job was created, or what happened to the existing one. */
  readonly outcome: EnqueueOutcome
  /**
   * The id that this call requested: the one you passed, or a new one. It equals `id` if the job is new. Another
   * call with the same id changes nothing, even after a merge.
   */
  readonly asked: string
}

/** The progress that a run reported with `run.progress`. */
export interface Progress {
  readonly done: number
  /** Null if the run does not know it. */
  readonly total: number | null
  /** Absent if the last report had none. */
  readonly message?: string
}

/**
 * Why a job is dead: it `failed` too often, its handler `gave-up`, it `expired` before it ran, or
 * its stored input was `undecodable`.
 */
export type DeadReason = 'failed' | 'gave-up' | 'expired' | 'undecodable'

/** The fields of every journal entry. */
export interface Entry {
  readonly jobId: string
  readonly at: Date
  readonly note: string | null
  readonly attachment: unknown
}

/** The fields of a journal entry that describes a run. */
export interface RunEntry extends Entry {
  readonly run: number
  readonly worker: string
  readonly startedAt: Date
  readonly durationMs: number
}

// Nested, because programs recognize the entries of runs by `'worker' in entry`.
type LastRun = Pick<RunEntry, 'worker' | 'startedAt' | 'durationMs'>

/**
 * One entry in the history of a job: a run, or an external change such as a cancellation. Check
 * `outcome` to narrow the type.
 *
 * @example
 * ```ts
 * for await (const entry of mill.jobs.journal(id)) {
 *   if (entry.outcome === 'retried') console.log(entry.error.message)
 * }
 * ```
 */
export type JournalEntry =
  | (RunEntry & {
      readonly outcome: 'completed' | 'released'
      /** What the handler threw when a shutdown aborted it. Not named `error`, which marks a failure. */
      readonly interruption?: RecordedError
      /** The error that ended the run after `run.transaction` had completed the job. */
      readonly errorAfterTransaction?: RecordedError
    })
  | (RunEntry & { readonly outcome: 'paused'; readonly dueAt: Date })
  | (RunEntry & {
      readonly outcome: 'retried'
      readonly error: RecordedError
      readonly failures: number
      readonly dueAt: Date
    })
  | (RunEntry & {
      readonly outcome: 'stale-recovered'
      readonly recoveredBy: string
      readonly failures: number
      readonly dueAt: Date | null
    })
  | (Entry & {
      readonly outcome: 'dead'
      readonly run: number
      readonly reason: DeadReason
      readonly error: RecordedError | null
      /** The run that ended with this entry. Absent if the job was pending, as at an expiry. */
      readonly lastRun?: LastRun
    })
  | (Entry & {
      readonly outcome: 'cancelled'
      readonly run: number
      /**
       * For a job that has since been retried, when it would have been due without the
       * cancellation.
       */
      readonly wasDueAt?: Date
      /** The run that ended with this entry. Absent if the job was pending. */
      readonly lastRun?: LastRun
      readonly by: string | null
      readonly why: string | null
    })
  | (Entry & {
      readonly outcome: 'merged'
      readonly decision: 'keep' | 'replace' | 'merge'
      readonly asked: string
    })
  | (Entry & {
      readonly outcome: 'redriven' | 'rescheduled'
      readonly by: string | null
      readonly why: string | null
      readonly dueAt: Date
    })
