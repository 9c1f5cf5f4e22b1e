import type { DocumentResponse } from './jobs.ts'
import type { CountResponse, PolledResponse, Time } from './values.ts'

/** `GET api/streams` */
export interface StreamsResponse extends PolledResponse {
  readonly streams: readonly StreamResponse[]
}

export interface StreamResponse {
  readonly stream: string
  readonly head: number
  readonly events: number
  /** Published events that have no offset yet. */
  readonly waiting: CountResponse
  readonly consumers: readonly ConsumerResponse[]
}

export interface ConsumerResponse {
  readonly as: string
  readonly offset: number
  /** A lower bound unless `waiting` of its stream is exact. */
  readonly lag: number
  /** The process that is consuming; null if there is none. */
  readonly holder: string | null
  /** The rule of the finding that the overview has about it, such as `consumer-stuck`. Null if there is none. */
  readonly rule: string | null
}

/** `GET api/streams/events?stream=…&after=…` */
export interface EventsResponse extends PolledResponse {
  readonly events: readonly EventResponse[]
}

export interface EventResponse {
  readonly offset: number
  readonly publishedAt: Time
  /** Null for a viewer who may not see payloads. */
  readonly data: DocumentResponse | null
}
