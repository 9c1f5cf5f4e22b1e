import type { ChangeResponse } from './jobs.ts'
import type { PauseResponse } from './queues.ts'
import type { PolledResponse, QueueLimitsResponse, Redacted, Time } from './values.ts'

/** `GET api/kinds`: the names in use, sorted. */
export interface KindsResponse extends PolledResponse {
  readonly kinds: readonly string[]
  readonly queues: readonly string[]
}

/** `GET api/kinds/published`: the kinds that workers have published, sorted. */
export interface PublishedKindsResponse extends PolledResponse {
  readonly kinds: readonly PublishedKindResponse[]
}

/** A kind, with the declaration that applies. */
export interface PublishedKindResponse extends DeclarationResponse {
  readonly kind: string
  /** The different declarations of other live workers. */
  readonly others: readonly DeclarationResponse[]
}

export interface DeclarationResponse {
  /** Constant options and hooks as text, by a path such as `retry.failures`. Null: the viewer may not see it. */
  readonly options: Readonly<Record<string, string | null>>
  /** The options that are functions of the input. `dedup` is the dedup key, or the key of an outbox. */
  readonly computed: readonly string[]
  readonly limits: QueueLimitsResponse
  readonly isOutbox: boolean
  readonly appearedAt: Time
  /** The live workers that declare it. */
  readonly workers: readonly string[]
}

/** `GET api/kinds/options?kind=…`: where a job that is enqueued now would get its options from. */
export interface KindOptionsResponse {
  /** The option `kinds` of the dashboard has its definition. */
  readonly isDefined: boolean
  /** Otherwise its declaration, if a worker has published one. */
  readonly declared?: DeclarationResponse
  /** Its newest job, which stands in for a missing declaration. Null: none was found within a second. */
  readonly like: {
    readonly id: string
    readonly queue: string
    readonly priority: number
    readonly hasGroup: boolean
  } | null
  /** Whether a live worker handles the kind. */
  readonly hasWorker: boolean
  /** An unused id for a request that creates a job. */
  readonly newId: string
}

/** `POST api/jobs/enqueue` */
export interface EnqueueRequest {
  readonly kind: string
  /** The JSON text of the input. */
  readonly input?: string
  /** A ULID for the job. A repeated request with the same id enqueues nothing. */
  readonly id?: string
  readonly queue?: string
  readonly priority?: number
  readonly cost?: number
  /** A duration, such as `5m`. */
  readonly delay?: string
  /** For an outbox, the ordering key. This and `group` are only for a viewer who may see payloads. */
  readonly dedupKey?: string
  readonly group?: string
  readonly why?: string
}

export interface EnqueueResponse {
  /** The new job, or the one that has this id or key. */
  readonly id: string
  readonly outcome: 'inserted' | 'kept' | 'replaced' | 'merged'
  /** How the job differs from what its kind declares. Absent if it does not. */
  readonly warnings?: readonly string[]
}

/** `POST api/jobs/retry` */
export interface RetryResponse extends ChangeResponse {
  /** How many of the retried jobs will not run, because a newer input of their dedup key supersedes them. */
  readonly superseded?: number
}

/** `POST api/jobs/cancel` */
export interface CancelResponse extends ChangeResponse {
  /** With `expected`: the id of the hook that the cancellation has enqueued. */
  readonly hook?: string
}

/**
 * `POST api/queues/pause-all` and `resume-all` take `why`, `dryRun` and `cursor`. The counts are of queues. `resume-all`
 * also takes `seen`, the `pausedSince` of each queue by name, and responds with 409 if it would end other pauses.
 */
export interface AllQueuesResponse extends Pick<ChangeResponse, 'matched' | 'applied' | 'next'> {
  /** The queues that this step has changed, or that the dry run has found. */
  readonly queues: readonly string[]
}

/** `POST api/schedules/run`. It also runs a schedule that is paused or has ended, which stays so. */
export interface RunScheduleResponse extends EnqueueResponse {
  readonly isPaused: boolean
  readonly isEnded: boolean
}

/** `POST api/schedules/pause` and `resume` */
export interface PauseScheduleResponse {
  /** False if it was in that state already. */
  readonly changed: boolean
  /** After a resume: the reason for the pause that it ended. */
  readonly pausedWhy?: string | null
  readonly before: PauseResponse
  readonly after: PauseResponse
}

/** `POST api/schedules/remove`. Its jobs stay. */
export interface RemoveScheduleResponse {
  /** False in a dry run, and if there was no such schedule. */
  readonly removed: boolean
  /** In a dry run: when it was last removed. If that is not null, it has been declared again since. */
  readonly removedBefore?: Time | null
  /** In a dry run: whether a live worker handles its kind. */
  readonly hasWorker?: boolean
}

/** `GET api/decisions`: the audit log of the last 90 days, newest first. */
export interface AuditResponse extends PolledResponse {
  readonly decisions: readonly AuditEntryResponse[]
  /** Pass it as `cursor`. Null on the last page. */
  readonly next: string | null
}

export interface AuditEntryResponse {
  readonly at: Time
  /** Such as `pause-queue` or `remove-jobs`. Later releases may add types. */
  readonly what: string
  /** `limits-set`, `limits-removed` or `hold-ended`, if `what` alone does not say that. */
  readonly detail?: string
  /** The limits that kinds declare have changed, and not an override. */
  readonly isDeclared?: true
  /** The old and new values, where they are recorded. */
  readonly before?: object
  readonly after?: object
  /** The queue, schedule, kind, stream, lock or outbox. For jobs: their kind, or `jobs` if that is not known. `hidden` for a hidden lock. */
  readonly name: string
  /** Absent if it is not about a group. Null if it is hidden. */
  readonly group?: Redacted | null
  /** The job, if it is about only one. */
  readonly jobId: string | null
  /** Only for jobs and `trim-stream`: how many. Null: the change is in progress, or was interrupted. */
  readonly count?: number | null
  readonly by: string | null
  readonly why: string | null
}
