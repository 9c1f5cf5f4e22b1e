import type { Runner } from '../../database/connections/executor.ts'
import { parseCounts } from '../../core/time/duration-buckets.ts'
import { jobTotals } from './rates-statements.ts'

/** A histogram of durations. */
export interface DurationCounts {
  /**
   * The counts of 17 buckets: durations up to 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5,
   * 10, 30, 60, 300, 900 and 3 600 seconds, and longer ones.
   */
  readonly buckets: readonly number[]
  /** The sum of all durations, in milliseconds. */
  readonly sumMs: number
}

/**
 * Cumulative counters for the jobs of one queue and kind. The numbers never decrease, even when
 * records are deleted.
 */
export interface JobTotals {
  readonly queue: string
  readonly kind: string
  readonly enqueued: number
  /** Runs that completed. */
  readonly completed: number
  /** Runs that failed. Includes lost runs. */
  readonly failed: number
  /** Jobs that died. */
  readonly dead: number
  /** Runs whose lease expired. */
  readonly lost: number
  /** Attempts of workflow steps that threw or timed out, even if they were retried in place. */
  readonly stepFailures: number
  /** How long handlers ran. */
  readonly runs: DurationCounts
  /** How long jobs were due before they ran. */
  readonly waits: DurationCounts
}

const MAX_SERIES = 1_000
const OTHER = 'other'

export async function readTotals(runner: Runner): Promise<readonly JobTotals[]> {
  const rows = await runner.run(jobTotals, { most: MAX_SERIES, other: OTHER })
  return rows.map(({ step_failures, run_ms, wait_ms, run_times, waits, ...counts }) => ({
    ...counts,
    stepFailures: step_failures,
    runs: { buckets: parseCounts(run_times), sumMs: run_ms },
    waits: { buckets: parseCounts(waits), sumMs: wait_ms },
  }))
}
