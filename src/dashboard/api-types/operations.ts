import type { DocumentAnswer, ErrorAnswer, JobAnswer } from './jobs.ts'
import type { KindAnswer } from './overview.ts'
import type { CountAnswer, Look, Time } from './values.ts'

/** `GET api/queues` */
export interface QueuesAnswer extends Look {
  readonly queues: readonly QueueAnswer[]
  readonly kinds: readonly KindAnswer[]
}

export interface QueueAnswer {
  readonly queue: string
  readonly pausedSince: Time | null
  readonly pausedBy: string | null
  readonly pausedWhy: string | null
  /** The defaults for new jobs; null: none were set. */
  readonly defaults: Readonly<Record<string, unknown>> | null
}

/** `GET api/queues/next?queue=…`: due jobs in the order in which workers take them. */
export interface NextAnswer extends Look {
  readonly jobs: readonly JobAnswer[]
}

/** `GET api/workers` */
export interface WorkersAnswer extends Look {
  readonly workers: readonly WorkerAnswer[]
}

export interface WorkerAnswer {
  readonly worker: string
  readonly startedAt: Time
  readonly seenAt: Time
  readonly isAlive: boolean
  readonly concurrency: number
  readonly queues: readonly LimitAnswer[]
  readonly kinds: readonly LimitAnswer[]
  /** How many jobs it runs. */
  readonly busy: number
  /** Oldest first, at most 100. */
  readonly running: readonly RunningAnswer[]
  /** The last time its event loop was blocked, and the jobs that were running. Absent: never. */
  readonly lastStall?: {
    readonly at: Time
    readonly durationMs: number
    readonly jobs: readonly { readonly id: string; readonly kind: string; readonly run: number }[]
  }
}

export interface RunningAnswer extends JobAnswer {
  readonly leaseEndsAt: Time
  readonly cancelRequestedAt: Time | null
}

/** A name, and how many of its jobs may run at once in this worker; null: no limit. */
export interface LimitAnswer {
  readonly name: string
  readonly limit: number | null
}

/** `GET api/schedules` */
export interface SchedulesAnswer extends Look {
  readonly schedules: readonly ScheduleAnswer[]
}

export interface ScheduleAnswer {
  readonly name: string
  readonly kind: string
  readonly queue: string
  readonly cron: string | null
  readonly everyMs: number | null
  readonly timezone: string
  readonly catchUp: string
  readonly overlap: 'allow' | 'skip'
  readonly isPaused: boolean
  /** The next five times; none while it is paused. */
  readonly next: readonly Time[]
  readonly lastFireAt: Time | null
  /** The newest job that it enqueued. */
  readonly lastJob: JobAnswer | null
}

/** `GET api/streams` */
export interface StreamsAnswer extends Look {
  readonly streams: readonly StreamAnswer[]
}

export interface StreamAnswer {
  readonly stream: string
  readonly head: number
  readonly events: number
  /** Published events that have no offset yet. */
  readonly waiting: CountAnswer
  readonly consumers: readonly ConsumerAnswer[]
}

export interface ConsumerAnswer {
  readonly as: string
  readonly offset: number
  readonly lag: number
  /** The process that is consuming; null if there is none. */
  readonly holder: string | null
}

/** `GET api/streams/events?stream=…&after=…` */
export interface EventsAnswer extends Look {
  readonly events: readonly EventAnswer[]
}

export interface EventAnswer {
  readonly offset: number
  readonly publishedAt: Time
  /** Null for a viewer who may not see payloads. */
  readonly data: DocumentAnswer | null
}

/** `GET api/locks` */
export interface LocksAnswer extends Look {
  readonly locks: readonly LockAnswer[]
}

export interface LockAnswer {
  readonly name: string
  readonly owner: string
  readonly token: number
  readonly acquiredAt: Time
  readonly expiresAt: Time
  readonly waiting: number
}

/** `GET api/outboxes` */
export interface OutboxesAnswer extends Look {
  readonly halted: readonly HaltedAnswer[]
  /** Outboxes with messages that have a key and are not delivered yet. */
  readonly outboxes: readonly OutboxAnswer[]
  /** Statistics of their jobs. Each message is a job. */
  readonly kinds: readonly KindAnswer[]
}

export interface OutboxAnswer {
  readonly outbox: string
  readonly waiting: CountAnswer
  readonly running: number
  readonly keys: CountAnswer
  /** Keys that a dead message halts. */
  readonly halted: CountAnswer
}

export interface HaltedAnswer {
  readonly outbox: string
  /** Null for a viewer who may not see payloads. */
  readonly key: string | null
  /** The dead message. */
  readonly id: string
  readonly deadSince: Time
  readonly waiting: CountAnswer
  readonly error: ErrorAnswer | null
}
