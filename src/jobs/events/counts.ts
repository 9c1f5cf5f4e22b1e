import { FINE_BUCKET_COUNT, fineBucketOf, packHistogram } from '../../core/time/duration-buckets.ts'
import type { EventJob, JobEventName } from '../../core/contracts/job-events.ts'
import type { TotalsRow } from '../stats/rates-statements.ts'

/**
 * What was counted for one queue and kind: numbers in one array, so that an addition allocates nothing.
 * First come the counts, then the two sums of durations, each with its histogram.
 */
export type Counts = Float64Array

const ENQUEUED = 0
const COMPLETED = 1
const FAILED = 2
const DEAD = 3
const LOST = 4
const STEP_FAILURES = 5
// The sum of the durations, followed by their fine histogram.
const RUN_MS = 6
const WAIT_MS: number = RUN_MS + 1 + FINE_BUCKET_COUNT
const LENGTH: number = WAIT_MS + 1 + FINE_BUCKET_COUNT

export function emptyCounts(): Counts {
  return new Float64Array(LENGTH)
}

export function addCounts(counts: Counts, others: Counts): void {
  for (const [index, value] of others.entries()) add(counts, index, value)
}

/** Counts a job that began to run. This and the next function run for every job. */
export function countWait(counts: Counts, waitedMs: number): void {
  addDuration(counts, WAIT_MS, waitedMs)
}

/** Counts any other event. */
export function countEvent(counts: Counts, event: JobEventName, job: EventJob): void {
  if (event === 'completed') add(counts, COMPLETED, 1)
  else if (event === 'created') add(counts, ENQUEUED, 1)
  else if (event === 'retried' || event === 'recovered') add(counts, FAILED, 1)
  else if (event === 'dead') {
    add(counts, DEAD, 1)
    // A job that is dead without a run has expired, not failed.
    if (job.worker !== undefined) add(counts, FAILED, 1)
  }
  const { ranMs } = job
  if (ranMs !== undefined) addDuration(counts, RUN_MS, ranMs)
  else if (job.isLost === true) add(counts, LOST, 1)
}

export function countStepFailure(counts: Counts): void {
  add(counts, STEP_FAILURES, 1)
}

function addDuration(counts: Counts, sum: number, milliseconds: number): void {
  // The clock may have been set back in between.
  if (milliseconds > 0) add(counts, sum, milliseconds)
  add(counts, sum + 1 + fineBucketOf(milliseconds), 1)
}

function add(counts: Counts, index: number, value: number): void {
  // The array has all indexes, so the default is only for the compiler.
  counts[index] = (counts[index] ?? 0) + value
}

/** What one client has counted for a queue and kind, as a row of `rollups`. */
export interface RollupRow extends Omit<TotalsRow, 'run_times' | 'waits'> {
  /** Added to `totals` directly. */
  readonly step_failures: number
  /** Omitted if nothing was measured. */
  readonly run_times?: readonly number[] | undefined
  readonly waits?: readonly number[] | undefined
  readonly fine_run_times?: string | undefined
  readonly fine_waits?: string | undefined
}

export function rollupRow(queue: string, kind: string, counts: Counts): RollupRow {
  const at = (index: number): number => Math.round(counts[index] ?? 0)
  const [runTimes, waits] = [histogramAfter(counts, RUN_MS), histogramAfter(counts, WAIT_MS)]
  return {
    queue,
    kind,
    enqueued: at(ENQUEUED),
    completed: at(COMPLETED),
    failed: at(FAILED),
    dead: at(DEAD),
    lost: at(LOST),
    step_failures: at(STEP_FAILURES),
    run_ms: at(RUN_MS),
    wait_ms: at(WAIT_MS),
    run_times: runTimes?.coarse,
    waits: waits?.coarse,
    fine_run_times: runTimes?.fine,
    fine_waits: waits?.fine,
  }
}

function histogramAfter(counts: Counts, sum: number): ReturnType<typeof packHistogram> | undefined {
  const histogram = counts.subarray(sum + 1, sum + 1 + FINE_BUCKET_COUNT)
  return histogram.some((count) => count > 0) ? packHistogram(histogram) : undefined
}
