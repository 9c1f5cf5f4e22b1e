/**
 * Types shared by the responses of the dashboard's JSON API, which the page and scripts read. Times are ISO
 * 8601 in UTC with milliseconds.
 */
export type Time = string

/** A count. With `exact: false` it is a lower bound. */
export interface CountResponse {
  readonly value: number
  readonly exact: boolean
}

/** The common fields of responses that clients poll. */
export interface PolledResponse {
  readonly at: Time
  /**
   * Poll again after this many milliseconds. Null if only a manual action can change it, as for a finished
   * job.
   */
  readonly refresh: number | null
}

/** A page of a list. An empty page with `next` ran out of time. Pass `next` as `cursor`. */
export interface PageResponse<T> {
  readonly items: readonly T[]
  readonly next: string | null
  /** How far a search got; null if nothing was searched. */
  readonly looked: {
    readonly count: number
    readonly until: Time | null
    readonly ended: boolean
  } | null
}

/** Milliseconds. */
export interface PercentilesResponse {
  readonly p50: number
  readonly p95: number
  readonly p99: number
}
