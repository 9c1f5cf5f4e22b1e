import type { JobResponse } from './jobs.ts'
import type { PauseResponse } from './queues.ts'
import type { CountResponse, PolledResponse, Redacted, Time } from './values.ts'

/** `GET api/schedules` */
export interface SchedulesResponse extends PolledResponse {
  readonly schedules: readonly ScheduleResponse[]
  /** Only for a page: the `cursor` of the next one, or null. */
  readonly next?: string | null
}

export interface ScheduleResponse extends PauseResponse {
  readonly name: string
  readonly kind: string
  readonly queue: string
  /** Absent if its jobs have no group. Null if it is hidden. */
  readonly group?: Redacted | null
  readonly cron: string | null
  readonly everyMs: number | null
  readonly timezone: string
  readonly catchUp: string
  readonly overlap: 'allow' | 'skip'
  readonly isPaused: boolean
  /** It has no more times before `endAt`, or has created `maxJobs` jobs. */
  readonly isEnded: boolean
  readonly endAt: Time | null
  readonly maxJobs: number | null
  /** The jobs that count towards `maxJobs`. Those of `schedules/run` do not. */
  readonly jobCount: number
  /** The future times that can get a job. Null if it has no end, or the list has over 100 schedules. */
  readonly timesLeft: CountResponse | null
  /** The next five times; none while it is paused. */
  readonly next: readonly Time[]
  readonly lastFireAt: Time | null
  /** The newest job that it enqueued. */
  readonly lastJob: JobResponse | null
}
