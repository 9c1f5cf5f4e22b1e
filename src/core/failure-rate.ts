// One failure in three runs is too few to act on.
const MIN_FAILURES = 50
const MIN_FAILURE_RATE = 0.05

/** The rule of the finding `runs-fail`, for the runs of one hour. */
export function failsOften(failures: number, runs: number): boolean {
  return failures >= MIN_FAILURES && failures >= MIN_FAILURE_RATE * runs
}
