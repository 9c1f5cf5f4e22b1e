/**
 * What the answers of the dashboard's JSON API have in common. The server writes the answers; the page
 * and scripts read them. Times are ISO 8601 in UTC with milliseconds.
 */
export type Time = string

/** A number. With `exact: false` there are at least so many. */
export interface CountAnswer {
  readonly value: number
  readonly exact: boolean
}

/** What is read again and again. */
export interface Look {
  readonly at: Time
  /** Ask again after so many milliseconds. Null: it changes only by hand, as a job that has ended. */
  readonly refresh: number | null
}

/** A page of a list. An empty page with `next` ran out of time. Pass `next` as `cursor`. */
export interface PageAnswer<T> {
  readonly items: readonly T[]
  readonly next: string | null
  /** How far a search went; null where nothing was searched. */
  readonly looked: {
    readonly count: number
    readonly until: Time | null
    readonly ended: boolean
  } | null
}

/** Milliseconds. */
export interface PercentilesAnswer {
  readonly p50: number
  readonly p95: number
  readonly p99: number
}
