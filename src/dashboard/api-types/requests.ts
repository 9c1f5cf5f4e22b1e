import type { JobErrorResponse, GroupErrorResponse, StateName, WaitingName } from './jobs.ts'
import type { QueueStateResponse } from './queues.ts'
import type { Time } from './values.ts'

/**
 * Selects jobs. In a query string, repeat a name for several values: `?state=dead&state=cancelled`. A query
 * string cannot have `group`, `dedupKey`, `search` or `text`; `POST api/jobs/query` accepts all fields in its body.
 */
export interface JobsFilter {
  /** Selects among these jobs. */
  readonly id?: readonly string[]
  readonly state?: readonly (StateName | WaitingName | 'refused')[]
  readonly kind?: readonly string[]
  readonly queue?: readonly string[]
  /** Without `queue` it matches these groups in every queue. */
  readonly group?: readonly string[]
  readonly createdAfter?: Time
  readonly createdBefore?: Time
  readonly finishedAfter?: Time
  readonly finishedBefore?: Time
  readonly schedule?: string
  /** The id of a workflow: only its child jobs. */
  readonly parent?: string
  readonly dedupKey?: string
  /** As in the search box: ids, a key, `orderId=4711`, JSON or text. Values that `redact` hides never match. */
  readonly search?: string
  /**
   * A substring of the input's JSON text, outside of the values that `redact` hides. JSON with spaces, such as
   * `"id": 7`, is read like `search`, unless that is set too.
   */
  readonly text?: string
  /** Only with the state `dead`. Pass the error of a group unchanged, with its `group`. */
  readonly error?: JobErrorResponse | GroupErrorResponse
}

/** `GET api/jobs` and `POST api/jobs/query` */
export interface JobsQuery extends JobsFilter {
  /** Starts the list at this time. */
  readonly from?: Time
  readonly order?: 'newest' | 'oldest'
  /** From 1 to 200. Default 50. */
  readonly limit?: number
  readonly cursor?: string
}

/** `POST api/jobs/cancel`, `retry`, `acknowledge` and `remove`: `ids` or `filter`. */
export interface ChangeRequest {
  readonly ids?: readonly string[]
  readonly filter?: JobsFilter
  /** The reason, recorded in the journal and the audit log. */
  readonly why?: string
  /** Counts the jobs that match and changes nothing. */
  readonly dryRun?: boolean
  /** `next` of the previous response. */
  readonly cursor?: string
  /** Stops when this many jobs have matched. Pass the count of the dry run, less those of earlier steps. */
  readonly limit?: number
  /** From the dry run. Jobs that were enqueued since are left out, and all steps share one audit entry. */
  readonly countedAt?: Time
  /** With one id, and not for `signal`: the request is refused with `CONFLICT` if the job differs. */
  readonly expected?: ExpectedJob
}

/** Fields of `JobResponse`, as the caller has read them. A suspended job does not count as `pending`. */
export interface ExpectedJob {
  readonly state: StateName | 'suspended'
  readonly dueAt?: Time | null | undefined
  readonly startedAt?: Time | null | undefined
  readonly finishedAt?: Time | null | undefined
}

/** `POST api/jobs/cancel` */
export interface CancelRequest extends ChangeRequest {
  /** Records the run as ended immediately, even if its handler does not stop. */
  readonly force?: boolean
}

/** `POST api/jobs/retry` */
export interface RetryRequest extends ChangeRequest {
  /** With one id: the `entry` of a step. It and all later steps run again. */
  readonly from?: number
  /** `as-before` undoes a cancel: the job is due when it would have been. Default `now`. */
  readonly due?: 'now' | 'as-before'
  /** Deletes the signals that repeated waits had read. */
  readonly discardSignals?: boolean
  /** Also retries workflows whose hook has run, and children whose failure was caught. */
  readonly force?: boolean
}

/** `POST api/jobs/reschedule` */
export interface RescheduleRequest extends ChangeRequest {
  /** When the jobs are due. A time in the past means now. */
  readonly at?: Time
  readonly priority?: number
}

/** `POST api/jobs/remove` */
export interface RemoveRequest extends ChangeRequest {
  /** Also deletes the jobs that they called, at any depth, and their hooks. */
  readonly descendants?: boolean
}

/** `POST api/jobs/copy` */
export interface CopyRequest {
  readonly id: string
  /** A ULID for the copy. A repeated request with the same one enqueues nothing. */
  readonly newId?: string
  /**
   * The JSON text of the new input. Without it the copy has the input of the job. A hidden value that it has as it was
   * shown, or that `redact` has dropped, keeps its stored value.
   */
  readonly input?: string
  /** `original` replaces a dead message that halts its outbox key. */
  readonly position?: 'last' | 'original'
  /** The group of the copy. Only for a viewer who may see payloads. */
  readonly group?: string
  readonly why?: string
}

/** `POST api/jobs/signal`: `id`, or the fields of `ChangeRequest` for many jobs that have not ended. */
export interface SignalRequest extends ChangeRequest {
  readonly id?: string
  /** The name in `run.waitFor` or `run.receive`. */
  readonly name: string
  /** The JSON text of the data. Without it the handler gets `undefined`. */
  readonly data?: string
  /** Makes the request idempotent. */
  readonly signalId?: string
}

/** `POST api/queues/pause`, `resume`, `limit` and `defaults` */
export interface QueueRequest {
  readonly queue: string
  readonly why?: string
  /** Only for `resume`: ends the pause, but not a hold. */
  readonly keepHold?: boolean
  /** Only for `defaults`. */
  readonly defaults?: Readonly<Record<string, unknown>>
  /** Required for `limit`: the override, as for `mill.queues.limit`. `{}` removes it. */
  readonly limits?: Readonly<Record<string, unknown>>
  /** Changes only this group of the queue. Not for `defaults`. */
  readonly group?: string
  /** In place of `group`, the id of one of its jobs: a viewer may not know its name. */
  readonly groupOf?: string
  /** Values from an earlier response. If one has changed, nothing is done, and the status is 409. */
  readonly seen?: Partial<
    Pick<QueueStateResponse, 'pausedSince' | 'heldUntil' | 'limits' | 'limitsWhy' | 'defaults'>
  >
}

/** `POST api/queues/groups` */
export interface GroupsQuery {
  readonly queue: string
  /** `backlog`: the most due jobs first. It does not allow `from`. Default `name`. */
  readonly order?: 'name' | 'backlog'
  /** Starts the list at this name. `cursor` takes precedence. */
  readonly from?: string
  readonly cursor?: string
  /** At most 200. Default 50. */
  readonly limit?: number
}

/** `POST api/schedules/pause`, `resume`, `run` and `remove` */
export interface NameRequest {
  readonly name: string
  /** Only for `run`: a ULID for the job. A repeated request with the same one enqueues nothing. */
  readonly newId?: string
  /** Only for `remove`. */
  readonly dryRun?: boolean
  /** Only for `pause` and `resume`, from an earlier response. If it has changed, nothing is done, and the status is 409. */
  readonly seen?: Partial<Pick<QueueStateResponse, 'pausedSince'>>
  readonly why?: string
}

/** `POST api/locks/release` */
export interface ReleaseRequest {
  readonly name: string
  /** From `LockResponse`. If the lock has another holder, it is not released, and the status is 409. */
  readonly token?: number
  readonly why?: string
}

/** `POST api/outboxes/skip`: the dead message of a key. */
export interface SkipRequest {
  readonly outbox: string
  /** The id of the dead message: a viewer may not know its key. */
  readonly id: string
  readonly why?: string
}

/** The body of every error response. */
export interface ErrorResponse {
  readonly error: {
    readonly code: string
    readonly message: string
    /** With the code `CONFLICT`: the state that the request would have to name now. */
    readonly current?: object
  }
}
