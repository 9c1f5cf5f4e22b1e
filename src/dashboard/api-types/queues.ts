import type { JobResponse, JobRowResponse } from './jobs.ts'
import type { KindResponse } from './overview.ts'
import type {
  CountResponse,
  LimitsResponse,
  LimitStatusResponse,
  PolledResponse,
  QueueLimitsResponse,
  Redacted,
  Time,
} from './values.ts'

/** `GET api/queues` */
export interface QueuesResponse extends PolledResponse {
  readonly queues: readonly QueueResponse[]
  readonly kinds: readonly KindResponse[]
}

export interface QueueResponse {
  readonly queue: string
  readonly pausedSince: Time | null
  readonly pausedBy: string | null
  readonly pausedWhy: string | null
  /** The defaults for new jobs; null: none were set. */
  readonly defaults: Readonly<Record<string, unknown>> | null
  /** Absent if it has no limits, and neither it nor a group had a hold lately. */
  readonly limits?: LimitStatusResponse
}

/** `GET api/queues/exists?queue=…` */
export interface QueueExistsResponse extends PolledResponse {
  /** Whether it has or had jobs, or a setting, worker, schedule or published kind names it. */
  readonly exists: boolean
}

/** `POST api/queues/pause`, `resume`, `limit` and `defaults` */
export interface QueueChangeResponse {
  /** False if the queue or group was in this state already. */
  readonly changed: boolean
  readonly before: QueueStateResponse
  readonly after: QueueStateResponse
}

/** The pause of a queue, group or schedule. All are null if it is not paused. */
export interface PauseResponse {
  readonly pausedSince: Time | null
  readonly pausedBy: string | null
  readonly pausedWhy: string | null
}

export interface QueueStateResponse extends PauseResponse {
  readonly heldUntil: Time | null
  /** The override. This and `defaults` are `{}` if none is set. */
  readonly limits: QueueLimitsResponse
  /** The reason for the override. */
  readonly limitsWhy: string | null
  readonly defaults: object
}

/** `GET api/queues/backlog?queue=…` */
export interface BacklogResponse extends PolledResponse {
  /** Null if no limit or hold delays its due jobs, or the queue is paused. */
  readonly backlog: {
    /** Without the jobs of paused groups. */
    readonly due: number
    /** The binding limit. */
    readonly limit: 'concurrency' | 'rate' | 'hold'
    /** Absent for a limit of the whole queue. Null if it is hidden. */
    readonly group?: Redacted | null
    /** An estimate of when the last due job starts. Null if the run time is not known. */
    readonly drainsAt: Time | null
  } | null
}

/** `POST api/queues/groups`: the groups that have pending or running jobs, or settings, unless `redact` hides their name. */
export interface GroupsResponse extends PolledResponse {
  readonly groups: readonly GroupResponse[]
  /** Pass it as `cursor`. Null on the last page. */
  readonly next: string | null
}

export interface GroupResponse {
  readonly group: Redacted
  readonly running: number
  readonly due: CountResponse
  readonly oldestDueAt: Time | null
  /** A pause of its queue does not show here. */
  readonly isPaused: boolean
  readonly pausedSince: Time | null
  readonly heldUntil: Time | null
  /** Null: `perGroup` of the queue applies. */
  readonly override: LimitsResponse | null
}

/** `GET api/queues/decisions?queue=…`: the latest changes of a queue and its groups, newest first. */
export interface DecisionsResponse extends PolledResponse {
  readonly decisions: readonly DecisionResponse[]
}

export interface DecisionResponse {
  readonly at: Time
  /** `resume-queue` also ends a hold. `set-queue` changes defaults or limits. */
  readonly what: 'pause-queue' | 'resume-queue' | 'set-queue'
  /** `limits-set`, `limits-removed` or `hold-ended`, if it is one of these. */
  readonly detail?: string
  /** The limits that kinds declare have changed, and not an override. */
  readonly isDeclared?: true
  /** The old and new limits or defaults. */
  readonly before?: object
  readonly after?: object
  /** Absent if it applies to the whole queue. Null if it is hidden. */
  readonly group?: Redacted | null
  readonly by: string | null
  readonly why: string | null
}

/** `GET api/queues/next?queue=…`: due jobs in the order in which workers take them. */
export interface NextJobsResponse extends PolledResponse {
  readonly jobs: readonly JobRowResponse[]
}

/** `GET api/workers` */
export interface WorkersResponse extends PolledResponse {
  readonly workers: readonly WorkerResponse[]
}

export interface WorkerResponse {
  readonly worker: string
  readonly startedAt: Time
  readonly seenAt: Time
  readonly isAlive: boolean
  /** Only if it counts as alive, but one of its leases has expired and it has not reported since. */
  readonly isUnresponsive?: true
  /** Only if it has stopped cleanly, at `seenAt`. */
  readonly isStopped?: true
  readonly concurrency: number
  readonly queues: readonly LimitResponse[]
  readonly kinds: readonly LimitResponse[]
  /** How many jobs it runs. */
  readonly busy: number
  /** Oldest first, at most 100. */
  readonly running: readonly RunningJobResponse[]
  /** The last time its event loop was blocked, and the jobs that were running. Absent: never. */
  readonly lastStall?: {
    readonly at: Time
    readonly durationMs: number
    readonly jobs: readonly { readonly id: string; readonly kind: string; readonly run: number }[]
  }
}

export interface RunningJobResponse extends JobResponse {
  readonly leaseEndsAt: Time
  readonly cancelRequestedAt: Time | null
}

/** A name, and how many of its jobs may run concurrently in this worker; null: no limit. */
export interface LimitResponse {
  readonly name: string
  readonly limit: number | null
}
