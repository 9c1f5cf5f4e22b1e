import type { RecentRunsRow } from './failure-statements.ts'

// One failure in three runs is too few to act on.
const MIN_FAILURES = 50
export const MIN_FAILURE_RATE = 0.05

export function failsOften(failures: number, runs: number): boolean {
  return failures >= MIN_FAILURES && failures >= MIN_FAILURE_RATE * runs
}

/** Many runs failed, and none has ended since. The failure may be over, or all jobs may be in their backoff. */
export function isQuietAfterFailures(row: RecentRunsRow): boolean {
  return failsOften(row.failed, row.runs) && row.recent_runs === 0 && !row.has_recovered
}
