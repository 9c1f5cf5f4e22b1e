import type { RecordedError } from '../core/recorded-error.ts'

/** `pending` and `running` jobs are live. The others have ended. */
export type JobState = 'pending' | 'running' | 'completed' | 'dead' | 'cancelled'

/**
 * What `enqueue` did: `inserted` a new job, or found one with the same dedup key (or the same id)
 * and `kept` it as it was, `replaced` its input, or `merged` both inputs.
 */
export type EnqueueOutcome = 'inserted' | 'kept' | 'replaced' | 'merged'

/** What `enqueue` returns. */
export interface EnqueueResult {
  /** The job that does the work: a new one, or the one that was found. */
  readonly id: string
  readonly outcome: EnqueueOutcome
  /**
   * The id that this call requested: the one you passed, or a new one. It equals `id` if the job is new. Another
   * call with the same id changes nothing, even after a merge.
   */
  readonly asked: string
}

/** What a run reported with `run.progress(done, total, message)`. */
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

/** The fields of a journal entry for a run. */
export interface RunEntry extends Entry {
  readonly run: number
  readonly worker: string
  readonly startedAt: Date
  readonly durationMs: number
}

/**
 * One entry in the history of a job: a run, or a change from outside, such as a cancel. `outcome` says which.
 *
 * @example
 * for await (const entry of mill.jobs.journal(id)) {
 *   if (entry.outcome === 'retried') report(entry.error.message)
 * }
 */
export type JournalEntry =
  | (RunEntry & {
      readonly outcome: 'completed' | 'released'
      /** What the handler threw when a shutdown aborted it. Not named `error`, which marks a failure. */
      readonly interruption?: RecordedError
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
    })
  | (Entry & {
      readonly outcome: 'cancelled'
      readonly run: number
      /** Of a job that was retried since: when it would have been due without the cancel. */
      readonly wasDueAt?: Date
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
