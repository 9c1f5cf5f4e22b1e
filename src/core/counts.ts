import { sum } from './numbers.ts'

/** A count that may be capped. If `exact` is `false`, `value` is a lower bound. */
export interface Count {
  readonly value: number
  readonly exact: boolean
}

// Reads that return a plain number or list stop at these limits. Whoever shows their result needs them too.
export const MAX_WAITING_EVENTS = 10_000
export const MAX_HALTED_KEYS = 1_000
export const MAX_WAITING_MESSAGES = 1_000
export const MAX_FAILURE_GROUPS = 100
export const MAX_LISTED_WORKERS = 1_000

/** The result of a count that stops at `limit`. */
export function cappedCount(value: number, limit: number): Count {
  return { value, exact: value < limit }
}

export function sumCounts(counts: readonly Count[]): Count {
  return { value: sum(counts.map(({ value }) => value)), exact: counts.every(({ exact }) => exact) }
}
