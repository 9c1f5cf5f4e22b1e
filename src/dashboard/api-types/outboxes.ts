import type { JobErrorResponse } from './jobs.ts'
import type { KindResponse } from './overview.ts'
import type { CountResponse, PolledResponse, Redacted, Time } from './values.ts'

/** `GET api/outboxes` */
export interface OutboxesResponse extends PolledResponse {
  /** False if `outbox` was given, and no worker or message has it. */
  readonly exists: boolean
  /** The first 1 000, by outbox and key. */
  readonly halted: readonly HaltedKeyResponse[]
  /** The 20 keys that are furthest behind, oldest first, without halted ones. */
  readonly lagging?: readonly LaggingKeyResponse[]
  /** Whether a key that was not read could be further behind. */
  readonly isPartial?: boolean
  /** Outboxes with messages that have a key and are not delivered yet. */
  readonly outboxes: readonly OutboxResponse[]
  /** Statistics of their jobs. Each message is a job. */
  readonly kinds: readonly KindResponse[]
  /** The queues of `kinds` that are paused. */
  readonly pausedQueues: readonly string[]
}

export interface OutboxResponse {
  readonly outbox: string
  readonly waiting: CountResponse
  readonly running: number
  readonly keys: CountResponse
  /** Keys that a dead message halts. */
  readonly halted: CountResponse
}

export interface LaggingKeyResponse {
  readonly outbox: string
  /** Null for a viewer who may not see payloads. */
  readonly key: Redacted | null
  /** The first message. */
  readonly id: string
  /** When the oldest message became due. */
  readonly since: Time
  /** Undelivered messages, including the first. */
  readonly waiting: CountResponse
  /** The last error of the first message. */
  readonly error: JobErrorResponse | null
}

export interface HaltedKeyResponse {
  readonly outbox: string
  /** Null for a viewer who may not see payloads. */
  readonly key: Redacted | null
  /** The dead message. */
  readonly id: string
  readonly deadSince: Time
  readonly waiting: CountResponse
  readonly error: JobErrorResponse | null
}
