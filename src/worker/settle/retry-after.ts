import { isTimestamp, millisecondsOf } from '../../core/time/duration.ts'
import { temporalProblemOf } from '../../core/time/temporal.ts'
import { describeValue } from '../../errors.ts'

// Delays often come from another service's response. They are corrected instead of rejected, because every job of a
// backlog would get the same response, and fail.

export const MAX_HOLD_MS: number = 7 * 86_400_000
const DEFAULT_DELAY_MS = 30_000

export interface Delay {
  readonly ms: number
  /** Why `ms` is not the requested delay. */
  readonly warning?: string
}

/** Reads a duration, and never throws. A timestamp, or one above `maxMs`, counts as 7 days. */
export function readDelay(value: unknown, maxMs: number): Delay {
  const ms = millisecondsOf(value)
  if (ms === undefined || Number.isNaN(ms)) {
    const shown = value instanceof Date ? String(value) : describeValue(value)
    const warning = `the delay ${shown} is not readable, and counts as 30 seconds`
    const problem = temporalProblemOf(value)
    return {
      ms: DEFAULT_DELAY_MS,
      warning: problem === undefined ? warning : `${warning}: ${problem}`,
    }
  }
  if (ms <= maxMs && !isTimestamp(value)) return { ms: Math.max(0, Math.ceil(ms)) }
  return { ms: MAX_HOLD_MS, warning: `the delay of ${ms} ms is too long, and counts as 7 days` }
}

/** Converts a `Retry-After` header to milliseconds or a date. Returns other text as it is, for `readDelay`. */
export function parseRetryAfter(header: unknown): unknown {
  const first: unknown = Array.isArray(header) ? header[0] : header
  if (first === null || first === undefined) return DEFAULT_DELAY_MS
  if (typeof first === 'number') return fromNumber(first)
  if (typeof first !== 'string') return first
  const text = first.trim()
  const seconds = SECONDS.exec(text)?.[1]
  if (seconds !== undefined) return fromNumber(Number(seconds))
  // `Date` alone would also accept text such as "soon 5".
  const date = HTTP_DATE.exec(text)?.[0] ?? ISO_DATE.exec(text)?.[0]
  if (date === undefined) return text
  // The asctime format has no zone, and means GMT.
  const time = Date.parse(/ \d{4}$/.test(date) ? `${date} GMT` : date)
  return Number.isNaN(time) ? text : new Date(time)
}

// Some services send a Unix time, in seconds (10 digits) or milliseconds (13). As a delay, it would exceed 31 years.
function fromNumber(value: number): number | Date {
  if (value >= 1e12 && value < 1e13) return new Date(value)
  const ms = Math.round(value * 1_000)
  return value >= 1e9 && value < 1e10 ? new Date(ms) : ms
}

// `Headers` joins repeated headers with commas.
const SECONDS = /^([+-]?\d+(?:\.\d+)?)(?:,|$)/
const HTTP_DATE = /^[a-z]{3,9},? [\w -]{5,11} \d\d:\d\d:\d\d [\w+-]{3,8}/i
const ISO_DATE = /^\d{4}-\d\d-\d\dT[\d:.]{5,18}(?:Z|[+-]\d\d:\d\d)/
