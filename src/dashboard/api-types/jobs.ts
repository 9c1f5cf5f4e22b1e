import type {
  CountResponse,
  PolledResponse,
  PageResponse,
  PercentilesResponse,
  Redacted,
  Time,
} from './values.ts'

export type StateName = 'pending' | 'running' | 'completed' | 'dead' | 'cancelled'
export type WaitingName = 'due' | 'scheduled' | 'retrying' | 'paused' | 'suspended'

export interface JobErrorResponse {
  readonly name: string
  /** For a viewer who may not see payloads, a fixed sentence that says so. */
  readonly message: Redacted
  /** The HTTP status. Absent if it has none. */
  readonly status?: number
  /** Such as `ECONNRESET`. Absent if it has none. */
  readonly code?: Redacted
}

/** The error of a run or a step. */
export interface RunErrorResponse extends JobErrorResponse {
  /** Null also for a viewer who may not see payloads. */
  readonly stack: Redacted | null
  /** The direct cause first. Absent if there is none, or if an older release recorded the error. */
  readonly causes?: readonly JobErrorResponse[]
}

/** The error of a group of failures. As a filter it selects the jobs of this group. */
export interface GroupErrorResponse extends JobErrorResponse {
  /** Distinguishes groups that look the same after redaction. It changes with each failure. */
  readonly group: string
  /** Without it a filter also selects similar groups: `#` matches a status, and a missing field any value. */
  readonly exact?: boolean
  /** With it a filter also selects workflows that died of the error in a step or child job. */
  readonly byCause?: boolean
}

/** The summary of a job. */
export interface JobResponse {
  readonly id: string
  readonly kind: string
  readonly queue: string
  /** Absent if it has no group. Null if it is hidden. */
  readonly group?: Redacted | null
  readonly state: StateName
  /** Why it waits; null if it does not. */
  readonly waiting: WaitingName | null
  readonly priority: number
  readonly createdAt: Time
  readonly dueAt: Time | null
  readonly startedAt: Time | null
  readonly finishedAt: Time | null
  readonly run: number
  readonly failures: number
  readonly failureLimit: number
  /** Absent if crashes count as failures. */
  readonly crashLimit?: number | undefined
  readonly worker: string | null
  /** Why it is dead. */
  readonly reason: string | null
  /** The error of its last run, if it is dead or retrying. */
  readonly error: JobErrorResponse | null
  /** Only for a dead job that was acknowledged. */
  readonly acknowledged?: {
    readonly at: Time
    readonly by: string | null
    readonly why: string | null
  }
}

/** `GET api/jobs` and `POST api/jobs/query` */
export interface JobsResponse extends PageResponse<JobRowResponse> {
  /** Only if the filter has a search. */
  readonly search?: SearchResponse
}

/** How the server understood `search`. */
export interface SearchResponse {
  readonly type: 'id' | 'field' | 'json' | 'text'
  readonly description: string
}

/** A job in a list, with what tells it from the others. */
export interface JobRowResponse extends JobResponse {
  /** `hidden` if `redact` changes it, or if it has a redacted value of the input. Null also for a viewer who may not see payloads. */
  readonly dedupKey?: Redacted | null
  /** The start of the redacted input, which ends with `…` if there is more. Null for such a viewer. */
  readonly preview?: Redacted | null
  /** Only for a dead outbox message that blocks later messages of its key. */
  readonly haltsKey?: true
  /** Only for a suspended workflow: its latest three open steps, and how many are open. */
  readonly waitsFor?: {
    readonly steps: readonly Pick<StepResponse, 'type' | 'name' | 'signals' | 'until'>[]
    readonly open: number
  }
}

/** The stored JSON text. `text` is null if it was omitted because of its size. */
export interface DocumentResponse {
  readonly text: Redacted | null
  readonly bytes: number
  /** The values and names that `redact` has replaced, as arguments of `text.slice`. Absent if there are none. */
  readonly redacted?: readonly (readonly [start: number, end: number])[]
}

/** `GET api/jobs/<id>` */
export interface JobPageResponse extends PolledResponse {
  readonly job: JobDetailsResponse
  readonly explain: {
    readonly summary: string
    readonly reasons: readonly ReasonResponse[]
    /** Steps that have been running for a few seconds. `entry`: its record in `steps`, if it has one. */
    readonly runningSteps?: readonly {
      readonly name: Redacted
      readonly attempt: number
      readonly startedAt: Time
      readonly entry?: number | undefined
    }[]
    /** Only for a dead outbox message that halts its key: the messages behind it, and the id of the first. */
    readonly blocks?: { readonly waiting: CountResponse; readonly next: string | null }
  }
  /** The time zone of its schedule. Absent if it has none, or the schedule was removed. */
  readonly scheduleTimezone?: string | undefined
  /** The newest 50 entries, newest first. */
  readonly journal: PageResponse<EntryResponse>
  /** The newest 50 lines of `run.log`, newest first. Null for a viewer who may not see payloads. */
  readonly log: PageResponse<LogLineResponse> | null
  /** Only with `showOutput`, for a viewer who may see payloads. */
  readonly output?: OutputResponse | undefined
  /** The newest 50 steps of a workflow, newest first. */
  readonly steps: PageResponse<StepResponse>
  /** The newest 50 signals that were sent to it, newest first. */
  readonly signals: readonly {
    readonly name: Redacted
    readonly sentAt: Time
    readonly isRead: boolean
  }[]
  /** The job that `whenDead` or `whenCancelled` has enqueued. */
  readonly hook?: { readonly id: string; readonly kind: string; readonly state: string }
  /** The workflow that called it. */
  readonly parent: { readonly id: string; readonly kind: string; readonly state: string } | null
  /** Statistics of its kind in the last hour; null if it did not run. */
  readonly kind: {
    readonly completed: number
    readonly failed: number
    readonly runMs: PercentilesResponse | null
    readonly waitMs: PercentilesResponse | null
    /** Runs with the same error as the last run of this job. */
    readonly sameError: number
    /** The `errorId` of that error. Unless `exact`, `sameError` is a lower bound. */
    readonly error?: { readonly id: string; readonly exact: boolean }
  } | null
}

/** The end of a job's output, with one block for each step, and for each run outside of steps. */
export interface OutputResponse {
  readonly blocks: readonly { jobId: string; step: Redacted | null; text: Redacted }[]
  readonly hasEarlier: boolean
  readonly isTruncated: boolean
}

/** `GET api/jobs/<id>/timeline`: the newest 2 000 steps, newest first, without their values. */
export interface TimelineResponse extends PolledResponse {
  readonly items: readonly StepResponse[]
  readonly hasMore: boolean
}

/** `blocking`: later messages of its key wait for it. `skipped`: they go ahead without it. */
export type MessageOrder = 'blocking' | 'skipped'

/** Keys, payloads and notes are null for a viewer who may not see payloads. */
export interface JobDetailsResponse extends JobResponse {
  /** Only for an undelivered outbox message with a key. */
  readonly messageOrder?: MessageOrder
  readonly expiresAt: Time | null
  readonly keptUntil: Time | null
  readonly leaseEndsAt: Time | null
  /** The length of its lease. Only while it runs. */
  readonly leaseMs?: number
  readonly cancelRequestedAt: Time | null
  readonly progress: {
    readonly done: number
    readonly total: number | null
    /** Absent for a viewer who may not see payloads. */
    readonly message?: Redacted
  } | null
  readonly schedule: { readonly name: string; readonly boundary: Time } | null
  readonly by: string | null
  readonly why: string | null
  readonly traceId: string | null
  readonly dedupKey: Redacted | null
  readonly input: DocumentResponse | null
  readonly carry: DocumentResponse | null
  readonly result: DocumentResponse | null
  readonly attachment: DocumentResponse | null
  readonly note: Redacted | null
}

/** A reason of `jobs.explain`: its code, and a sentence. */
export interface ReasonResponse {
  readonly code: string
  readonly text: string
  /** The job that holds or halts its key. */
  readonly job: string | null
  /** Only if it waits for a limit of all workers together. `hold`: a run threw `RateLimited`. */
  readonly limit?: 'concurrency' | 'rate' | 'hold'
  /** Only if the limit or the pause is that of its group, and not of the whole queue. */
  readonly ofGroup?: true
  /** Only for a pause. */
  readonly pausedSince?: Time
  /** Only for a hold. */
  readonly heldUntil?: Time
}

/** An entry of the journal. Fields that do not apply are null. */
export interface EntryResponse {
  readonly outcome: string
  readonly at: Time
  readonly run: number | null
  readonly worker: string | null
  readonly startedAt: Time | null
  readonly durationMs: number | null
  readonly dueAt: Time | null
  readonly failures: number | null
  readonly recoveredBy: string | null
  readonly reason: string | null
  readonly decision: string | null
  readonly by: string | null
  readonly why: string | null
  readonly note: Redacted | null
  readonly attachment: DocumentResponse | null
  readonly error: RunErrorResponse | null
  /** Only for a run that was lost because the event loop of its worker was blocked. */
  readonly wasBlocked?: true
  /** Only for a `rescheduled` entry of `jobs.applyOptions`. */
  readonly hasAppliedOptions?: true
}

/** A line of `run.log`: `GET api/jobs/<id>/log`. */
export interface LogLineResponse {
  readonly at: Time
  readonly run: number
  readonly text: Redacted
  /** To follow the log, pass that of the newest line as `cursor`, with `order=oldest`. */
  readonly cursor: string
}

/** A step of a workflow. Fields that do not apply are null. */
export interface StepResponse {
  /** The number of failed attempts. Absent if there were none. */
  readonly failures?: number
  /** The first and the latest nine, oldest first. `startedAt` is null if the worker was lost. */
  readonly failedAttempts?:
    | readonly {
        readonly attempt: number
        readonly startedAt: Time | null
        readonly finishedAt: Time
        readonly error: RunErrorResponse | null
      }[]
    | undefined
  /** Only for `run.receive`: the names of its signals. */
  readonly signals?: readonly Redacted[]
  /** Only if `redact` changes one of `signals`, so that they cannot be sent. */
  readonly hasHiddenSignals?: true
  /** Its position among the steps. */
  readonly entry: number
  readonly name: Redacted
  readonly type: 'step' | 'sleep' | 'signal' | 'call' | 'call-many'
  readonly outcome: 'waiting' | 'completed' | 'failed' | 'timed-out'
  readonly startedAt: Time
  readonly finishedAt: Time | null
  /** The end of a sleep or a timeout. */
  readonly until: Time | null
  /** The name of the signal that would end this wait. Null also if `redact` changes the name. */
  readonly signal: Redacted | null
  /** The result of a step or the data of a signal, for a viewer who may see payloads. */
  readonly value: DocumentResponse | null
  readonly error: EntryResponse['error']
  /** The id of the job that `run.call` started. Its result and its error are in its own response. */
  readonly child: string | null
  /** Only for a failed call whose child was retried, and has completed since. */
  readonly hasChildCompleted?: true
  /** The jobs of `run.callMany`. `ended` is null until all have ended. */
  readonly children: {
    readonly started: number
    readonly unfinished: CountResponse
    readonly ended: Readonly<Record<'completed' | 'dead' | 'cancelled', number>> | null
  } | null
}

/** `GET api/jobs/<id>/children`: one level of the tree. */
export interface ChildrenResponse extends PolledResponse {
  /** The newest 10, oldest first. With `deadFirst=true`, dead children take the first places. */
  readonly items: readonly (JobResponse & { readonly hasChildren: boolean })[]
  /** `GET api/jobs?parent=<id>` has all. */
  readonly hasMore: boolean
}

/** `POST api/jobs/cancel`, `retry`, `acknowledge`, `reschedule`, `remove` and `signal`: one batch. Call again with `next` as `cursor`. */
export interface ChangeResponse {
  readonly matched: number
  readonly applied: number
  readonly next: string | null
  /** In a dry run: pass it with the later steps, and with the change itself. */
  readonly countedAt?: Time
  /** If `countedAt` was passed: the time of this step. As `finishedAfter` and `finishedBefore` they find what it cancelled. */
  readonly changedAfter?: Time
  readonly changedBefore?: Time
  /**
   * In the first step of a dry run of `cancel` or `remove`: how many of all selected jobs are running, if any. After a
   * change by `ids`: how many still are.
   */
  readonly running?: number
  /**
   * In the first step of a dry run of `cancel`, `remove` or `retry`: it changes the order of outbox messages with a key.
   * `maybe`: not all selected jobs were checked.
   */
  readonly reorders?: 'yes' | 'maybe'
  /** In a dry run of `signal`: the names that the first jobs wait for. */
  readonly signals?: readonly string[]
  /** For a retry: steps that run again. */
  readonly repeated?: readonly Redacted[]
  /** For a retry: steps that completed after the failure, and are not undone. */
  readonly afterFailure?: readonly Redacted[]
  /** For a retry: jobs that are skipped, up to 100. */
  readonly blocked?: readonly {
    readonly id: string
    readonly reason:
      | 'hook-unfinished'
      | 'hook-has-run'
      | 'hook-obsolete'
      | 'keeps-carry'
      | 'older-input'
    /** For a child job: the workflow to which the reason applies. */
    readonly workflow?: string
    /** No hook is involved: that workflow has caught the failure. */
    readonly isCaught?: true
    /** No hook is involved: a failed `atMostOnce` step would run again. */
    readonly isInDoubt?: true
  }[]
  /** For a removal: the descendants that are deleted too. */
  readonly descendants?: number
  /** For a removal: how many descendants, hooks and parents remain after this step, and up to 100 of their ids. */
  readonly left?: number
  readonly leftIds?: readonly string[]
  /** For a signal: dead jobs that receive it when they are retried. */
  readonly stored?: number
  /** For a signal to one `id`: the job had a signal with this `signalId` already. */
  readonly isRepeat?: true
  /** With `expected`: the job after the change, unless it was deleted. */
  readonly job?: JobResponse
}
