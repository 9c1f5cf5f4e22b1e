/**
 * Types shared by the responses of the dashboard's JSON API, which the page and scripts read. Times are ISO
 * 8601 in UTC with milliseconds.
 */
export type Time = string

/** A user's text as this viewer may see it, after `redact`. In JSON it is a plain string. */
export type Redacted = string & { readonly isRedacted: true }

/** A count. With `exact: false` it is a lower bound. */
export interface CountResponse {
  readonly value: number
  readonly exact: boolean
}

/** The common fields of responses that clients poll. */
export interface PolledResponse {
  readonly at: Time
  /** Poll again after this many milliseconds. */
  readonly refresh: number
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

/** Limits for all workers together. Null: no limit. `per` is in milliseconds. */
export interface LimitsResponse {
  readonly concurrency?: number | null
  readonly rate?: { readonly limit: number; readonly per: number; readonly burst?: number } | null
  readonly rates?:
    | readonly {
        readonly limit: number
        readonly per: number
        readonly burst?: number
        readonly counts?: 'runs' | 'cost'
      }[]
    | null
  readonly counts?: 'runs' | 'jobs'
}

export interface QueueLimitsResponse extends LimitsResponse {
  readonly perGroup?: LimitsResponse
  readonly turns?: { readonly priorityFirst?: boolean; readonly by?: 'runs' | 'cost' }
}

/** The limits of a queue, and their current use. */
export interface LimitStatusResponse {
  /** From the option `limits` of its kinds. */
  readonly declared: QueueLimitsResponse
  readonly override: QueueLimitsResponse
  readonly overrideBy: string | null
  readonly overrideWhy: string | null
  /** Each member of the override, and the declared ones for the rest. */
  readonly effective: QueueLimitsResponse
  /** Pending jobs that hold a slot. Only if the limits count jobs. */
  readonly holding?: number
  /** No job of the queue starts before this time, because a run threw `RateLimited`. */
  readonly heldUntil: Time | null
  readonly running: number
  /** It has due jobs that wait because of limits or holds. */
  readonly isWaiting: boolean
  /** Workers whose runs the limits do not count. They claimed those jobs before the queue had limits. */
  readonly uncountedWorkers: readonly string[]
}

/** Milliseconds, within 25 % of the truth. */
export interface PercentilesResponse {
  readonly p50: number
  readonly p95: number
  readonly p99: number
  /** Present if they may be several times too high or too low, because an older release counted in wide buckets. */
  readonly isRough?: true
}
