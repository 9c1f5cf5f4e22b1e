import type { GroupErrorResponse } from './jobs.ts'
import type {
  CountResponse,
  LimitStatusResponse,
  PolledResponse,
  PercentilesResponse,
  Redacted,
  Time,
} from './values.ts'

/** `GET api/session`: the current viewer and their permissions. */
export interface SessionResponse {
  readonly level: 'view' | 'operate'
  readonly by: string | null
  readonly title: string
  readonly version: string
  /** Whether this viewer sees inputs, results, carries, attachments, keys and groups. */
  readonly seesPayloads: boolean
  /** Whether this viewer may delete jobs and remove schedules: see the option `allowDelete`. */
  readonly mayDelete: boolean
  /** Append it to a `millrace` command: ` --schema shop`. Empty for the default schema without a prefix. */
  readonly commandFlags: string
  /** URL templates with the placeholders `{traceId}`, `{id}` and `{worker}`. */
  readonly links: { readonly trace: string | null; readonly logs: string | null }
}

/** `GET api/members`: the members of a fleet that the viewer may see, worst first. */
export interface MembersResponse extends PolledResponse {
  readonly members: readonly MemberResponse[]
}

export interface MemberResponse {
  readonly name: string
  /** `down`: it cannot be read. `pending`: it has not been read yet. Otherwise the level of its worst finding. */
  readonly status: 'down' | 'error' | 'warning' | 'pending' | 'ok'
  /** Why it is down, or its most urgent finding. */
  readonly reason: string | null
  readonly findings: number
  /** As on its overview. They do not change `status`. */
  readonly notes: readonly QueueNoteResponse[]
  /** Null while it is down or pending. */
  readonly counts: {
    readonly due: CountResponse
    readonly running: number
    readonly dead: CountResponse
    readonly workers: number
  } | null
}

export type PageName =
  | 'overview'
  | 'jobs'
  | 'failures'
  | 'queues'
  | 'workers'
  | 'schedules'
  | 'streams'
  | 'locks'
  | 'outboxes'
  | 'audit'
  | 'kinds'
  | 'server'

/** Something that needs attention, and how to fix it. */
export interface FindingResponse {
  /** A stable code, such as `no-worker`. */
  readonly code: string
  /** The exact rule, such as `jobs-died`. Absent for the checks of the server. */
  readonly rule?: string
  readonly level: 'error' | 'warning'
  /** The queue, kind, schedule, stream or outbox; null: the server. */
  readonly subject: string | null
  readonly message: string
  /** What keeps the slots that these jobs wait for. Its message starts with the kind. */
  readonly cause?: { readonly kind: string; readonly message: string }
  readonly cure: string
  readonly since: Time | null
  /** The page with the details, and the name of the item on it. */
  readonly page: LinkResponse
  /** A second page that helps, such as the list of the jobs. */
  readonly related?: LinkResponse
}

export interface LinkResponse {
  readonly name: PageName
  readonly of: string | null
  /** The filters of the page. If they are present, the link does not use `of`. */
  readonly query?: Readonly<Record<string, string>>
}

/** `GET api/attention`: the findings of the overview, without its other reads. */
export interface AttentionResponse extends PolledResponse {
  readonly findings: readonly FindingResponse[]
  /** The database is slow or down, so these are the last findings, which were read at `at`. */
  readonly isStale: boolean
}

/** `GET api/doctor`: findings about the server and the jobs. */
export interface DoctorResponse extends PolledResponse {
  readonly findings: readonly FindingResponse[]
  /** Optional changes that may improve performance. Absent if there are none. */
  readonly suggestions?: readonly SuggestionResponse[]
  /** The checks that passed, one sentence each. */
  readonly passed: readonly string[]
  /** What could not be checked, and why. */
  readonly skipped: readonly string[]
}

/** An optional change, and the command or statement that makes it. */
export interface SuggestionResponse {
  readonly code: string
  readonly message: string
  readonly cure: string
}

/** Statistics of one queue and kind, or of all. */
export interface StatsResponse {
  readonly due: CountResponse
  readonly scheduled: CountResponse
  readonly retrying: CountResponse
  readonly paused: CountResponse
  readonly suspended: CountResponse
  readonly running: number
  readonly dead: CountResponse
  readonly oldestDueAt: Time | null
  readonly perMinute: {
    readonly completed: number
    readonly failed: number
    readonly enqueued: number
  }
}

export interface KindResponse extends StatsResponse {
  readonly queue: string
  readonly kind: string
  /** Live workers that claim this kind from this queue. */
  readonly workers: number
  /** The share of runs that failed in the last hour, from 0 to 1; null if nothing ran. */
  readonly failedShare: number | null
  /** Whether the rule `runs-fail` reports this kind, and runs failed in this queue. */
  readonly failsOften: boolean
  /** For the last hour; null if nothing ran. */
  readonly runMs: PercentilesResponse | null
  readonly waitMs: PercentilesResponse | null
  /** Completed runs of the last hour, in 30 buckets. */
  readonly trend: readonly number[]
}

/** Runs of the last hour by minute, oldest first. */
export interface RatesResponse {
  readonly from: Time
  readonly everyMs: number
  readonly completed: readonly number[]
  readonly failed: readonly number[]
}

/** `GET api/overview` */
export interface OverviewResponse extends PolledResponse {
  readonly attention: readonly FindingResponse[]
  readonly total: StatsResponse
  readonly workers: { readonly alive: number; readonly slots: number; readonly busy: number }
  readonly nextRetryAt: Time | null
  readonly nextScheduledAt: Time | null
  /** Jobs that died in the last hour and are still dead. */
  readonly deadInLastHour: CountResponse
  readonly rates: RatesResponse
  /** The first five. */
  readonly failures: readonly FailureResponse[]
  /** False: only the newest failures were read, so their counts are lower bounds. */
  readonly hasAllFailures: boolean
  readonly kinds: readonly KindResponse[]
  /** Why the pending jobs wait. Each job counts once. */
  readonly waits: readonly WaitResponse[]
  readonly notes: readonly QueueNoteResponse[]
  readonly pausedQueues: readonly string[]
  readonly limitedQueues: readonly {
    readonly queue: string
    readonly limits: LimitStatusResponse
  }[]
  /** One for each queue of `kinds`. */
  readonly queues?: readonly QueueSummaryResponse[]
  /** While no worker is alive: the last one, or null if none was seen within a day. `isStopped`: it stopped cleanly. */
  readonly lastWorker?: { readonly seenAt: Time; readonly isStopped: boolean } | null
  /** If there are dead jobs, and none died in the last hour: when the newest one died. */
  readonly lastDeadAt?: Time
}

/** A queue that is stopped, or whose jobs have waited for a limit for over five minutes without a finding. */
export type QueueNoteResponse =
  | { readonly state: 'paused' | 'group-paused' | 'held'; readonly queue: string }
  | {
      readonly state: 'limit'
      readonly queue: string
      readonly waitMs: number
      /** The due jobs, without those of groups that are paused or on hold. */
      readonly kinds: readonly { readonly kind: string; readonly jobs: CountResponse }[]
    }

/** The reasons of due jobs come first. `turn`: the jobs wait for a free worker. `key`: for another job with their key. */
export type WaitReason =
  | 'queue-paused'
  | 'group-paused'
  | 'queue-held'
  | 'group-held'
  | 'no-worker'
  | 'limit'
  | 'turn'
  | 'retrying'
  | 'refused'
  | 'scheduled'
  | 'key'
  | 'paused'
  | 'suspended'
  | 'expired'

export interface WaitResponse {
  readonly queue: string
  readonly reason: WaitReason
  readonly jobs: CountResponse
}

/** `POST api/names`: up to ten names of each type that contain `text`, ignoring case. */
export interface NamesResponse {
  readonly names: readonly {
    readonly type: 'kind' | 'queue' | 'schedule' | 'stream' | 'lock' | 'outbox'
    readonly name: string
  }[]
}

/** A figure of the last three minutes, and its median in the older half of the last hour. Null: nothing was measured. */
export interface TrendResponse {
  readonly now: number | null
  readonly earlier: number | null
  /** Whether `now` is far outside the range of the earlier values. */
  readonly isUnusual: boolean
}

export interface TrendsResponse {
  /** Jobs enqueued per minute. Null if they seem to come from SQL or hooks, which are not counted. */
  readonly arrivals: TrendResponse | null
  /** The mean run time. */
  readonly runMs: TrendResponse
}

export interface QueueSummaryResponse extends TrendsResponse {
  readonly queue: string
  /** Up to three kinds that have an unusual figure. */
  readonly unusualKinds: readonly (TrendsResponse & { readonly kind: string })[]
  /** The most urgent finding about the queue or its kinds. `isCause`: its runs are the cause that the finding names. */
  readonly finding?: {
    readonly rule: string
    readonly level: 'error' | 'warning'
    readonly isCause: boolean
  }
  /** If it is at its limit: how long its due jobs take to start. Unless `exact`, this is a lower bound. */
  readonly drainTime?: { readonly ms: number; readonly exact: boolean }
}

/** Failed runs of one kind with the same error. Placeholders such as `#` replace the parts of a message that vary. */
export interface FailureResponse {
  readonly kind: string
  /** Names the kind and error in links. Groups that look the same after redaction share it. */
  readonly errorId: string
  readonly error: GroupErrorResponse
  readonly runs: number
  readonly dead: number
  /** Jobs that will be retried automatically. */
  readonly retrying: number
  readonly firstAt: Time
  readonly lastAt: Time
  /** A job with this error. */
  readonly example: string
  /** The first stack frame in the application's own code. */
  readonly frame: Redacted | null
  /** Failed runs, in 12 buckets from `from` to now. */
  readonly trend: readonly number[]
}

/** `GET api/failures` */
export interface FailuresResponse extends PolledResponse {
  readonly from: Time
  /** The 100 most frequent. */
  readonly groups: readonly FailureResponse[]
  /** False: failures before `until` may be missing, so the counts are lower bounds. */
  readonly isComplete: boolean
  readonly until: Time
}
