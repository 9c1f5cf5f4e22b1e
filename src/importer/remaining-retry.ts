import type { Retry } from '../jobs/define/stamped-options.ts'

/** How another queue retries a job. Times are in milliseconds. */
export interface OldRetry {
  /** How many runs it allows in total. */
  readonly runs: number
  readonly failed: number
  /** Undefined: the backoff of the kind applies. */
  readonly curve?: OldCurve | undefined
}

export interface OldCurve {
  /** The delay after the first failure. */
  readonly base: number
  /** 1 for a fixed delay. */
  readonly factor: number
  readonly jitter: number
  readonly cap?: number | undefined
}

/**
 * A moved job starts with no failures. So it gets the runs that it had left, and its backoff starts at
 * the delay that it had reached.
 */
export function remainingRetry({ runs, failed, curve }: OldRetry): Retry {
  const failures = clamp(runs - failed, MAX_FAILURES)
  if (curve === undefined) return { failures }
  const { factor, jitter } = curve
  const cap = clamp(curve.cap ?? MAX_BACKOFF_MS, MAX_BACKOFF_MS)
  const base = curve.base === 0 ? 1 : clamp(curve.base * factor ** failed, cap)
  return factor === 1 || curve.base === 0
    ? { failures, backoff: { type: 'fixed', base, jitter } }
    : { failures, backoff: { type: 'exponential', base, factor, cap, jitter } }
}

const MAX_FAILURES = 1_000_000
const MAX_BACKOFF_MS = 365 * 86_400_000

function clamp(value: number, max: number): number {
  return Math.min(Math.max(1, Math.round(value)), max)
}
