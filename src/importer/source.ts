import type { StampedOptions } from '../jobs/define/stamped-options.ts'
import type { CatchUp } from '../schedules/record.ts'
import type { OldTables } from './old-tables.ts'
import type { Target } from './target.ts'

/**
 * The tables or keys of another job queue. A source reads, locks and deletes there, and describes what it
 * finds in Millrace's terms. It writes no jobs and no schedules to Millrace.
 */
export interface Source {
  /** What the user should know, whatever moves. */
  readonly warnings: readonly string[]
  /** For a source outside the database: a transaction whose rollback also undoes the removals there. */
  readonly transaction?: Target['transaction']
  /** `listJobs` is not one snapshot. */
  readonly mayMissJobs?: boolean
  /** The ids of all jobs that have not ended. The jobs of a serial key are one batch, in their order. */
  listJobs(tables: OldTables): Promise<readonly Batch[]>
  /** Locks the jobs that wait, and skips those that another session has locked. */
  lockJobs(tables: OldTables, batch: Batch): Promise<readonly { readonly id: string }[]>
  /** The jobs that have still not ended, in the order of the batch. */
  readJobs(tables: OldTables, batch: Batch): Promise<readonly OldJob[]>
  removeJobs(tables: OldTables, batch: Batch): Promise<Changed>
  /** With `locks`, the schedules that can move do not fire until the transaction ends. */
  readSchedules(tables: OldTables, locks: boolean): Promise<readonly OldSchedule[]>
}

/** The jobs that were not removed, because they have changed since they were read. None, if they were locked. */
export type Changed = readonly { readonly id: string }[]

export interface SourceOptions {
  /** Names of old queues or tasks. Empty: all. */
  readonly only: readonly string[]
  readonly ignored: readonly Feature[]
}

/** Jobs that move in one transaction. */
export interface Batch {
  readonly queue: string
  /** An array of strings as JSON, which takes less memory than a parsed array. */
  readonly ids: string
}

/** Small, because producers and workers of the old queue may wait for a locked job. */
export const BATCH_SIZE = 200

/**
 * A restriction that the old queue applies to a job and Millrace would not, or not with the job's kind. Such a job stays, unless
 * the user ignores it.
 */
export type Feature =
  | 'order'
  | 'pause'
  | 'limits'
  | 'flags'
  | 'dead-letters'
  | 'held'
  | 'attempts'
  | 'retention'
  | 'priority'

/** What jobs and schedules have in common. */
export interface OldWork {
  /** Its queue or task. */
  readonly from: string
  /** In Bull and BullMQ a job has a name besides its queue. */
  readonly jobName?: string | undefined
  /** The stored JSON text. */
  readonly payload: string
  /** The same without what the old queue has added, for a kind that rejects the stored text. */
  readonly ownPayload?: { readonly text: string; readonly note: string } | undefined
  readonly options: StampedOptions
  /** On the scale of the old queue. 0 is the default of each. */
  readonly priority: number
  /** As in Bull: 1 runs first, and a job without a priority runs last. */
  readonly isDefaultPriorityLast?: boolean | undefined
  readonly dedupKey: string | undefined
  readonly serial?: Serial | undefined
  /** The group for which the old workers may have a limit. */
  readonly group?: string | undefined
  readonly queueLimits?: OldQueueLimits | undefined
  /** An old worker has started it before. */
  readonly hasRun?: boolean
  /** Why it cannot move. */
  readonly obstacle: string | undefined
  /** Those that no kind can keep, each with a description for the report. */
  readonly features: { readonly [F in Feature]?: string | false }
  /** What is different after the move. */
  readonly notes: readonly (string | false)[]
}

/** The jobs of a key run one at a time. */
export interface Serial {
  readonly key: string
  /** They also keep their order over retries, which only an outbox does. */
  readonly isOrdered: boolean
  /** The description for the report. */
  readonly text: string
}

/** The limits of an old queue for all workers together. Each is the source text of our option, for the report. */
export interface OldQueueLimits {
  readonly concurrency?: string | undefined
  readonly rate?: string | undefined
}

export interface OldJob extends OldWork {
  readonly id: string
  /** Another server may have another job with this id, queue and time. */
  readonly isIdAmbiguous?: boolean
  readonly createdAt: number
  /** Orders jobs that were created in the same millisecond. */
  readonly sequence?: string | undefined
  readonly dueAt: number
}

export type OldTiming =
  | { readonly cron: string; readonly timezone: string }
  | { readonly every: number }

export interface OldSchedule extends OldWork {
  readonly name: string
  /** The importer has made up the name, so a schedule with that name may be another one. */
  readonly isUnnamed?: boolean
  readonly timing: OldTiming
  readonly catchUp: CatchUp
  readonly overlap?: 'skip' | undefined
  readonly endAt?: Date | undefined
  /** The jobs that are left. */
  readonly maxJobs?: number | undefined
  /** The first time for which the old queue will run no job: at an instant, or the first one after it. */
  readonly resumes: { readonly at: number } | { readonly after: number }
  /** Stops it in the old queue, in the transaction that has read it. */
  remove(): Promise<Changed>
}

/** The name that Bull gives to a job without one. */
export const UNNAMED = '__default__'
/** The start of the note about remaining attempts. */
export const HAS_FAILED = 'has failed'
export const RUNNING = 'running now'
export const IN_USE = 'in use, or changed meanwhile. Import again'
export const TOO_LARGE = 'the input is larger than --max-payload'
export const IN_FLOW = 'part of a flow, which the old workers must finish'
export const PAUSED = 'the queue is paused'
