import { batchOf, countEntries, has, isBefore, runsOf } from '../history.ts'
import type { History, ObservedRun, Rule } from '../history.ts'
import { hasAtMostOnceStep, PROVIDER_ERROR, RETRIES } from '../kinds.ts'
import { only } from '../log.ts'
import { isPutBack } from './outage-failures.ts'

/** What a circuit breaker does while its provider is down. */
export const PROVIDER_RULES: Readonly<Record<string, Rule>> = {
  *'outage-is-no-failure'(history) {
    const { trial, jobs } = history
    const mayRepeat = RETRIES[trial.retry].failures > 1 && !hasAtMostOnceStep(trial)
    const expected = `${PROVIDER_ERROR}, ${mayRepeat ? 'RateLimited' : PROVIDER_ERROR}`
    for (const run of history.runs) {
      const [down] = only(run.facts, 'provider-down')
      if (down === undefined) continue
      const later = runsOf(history, run.job).filter(({ number }) => number > run.number)
      if (isInterrupted(run)) continue
      const actual = down.errors.join(', ')
      // After lost runs, a job can be so near its failure limit that the first error starts the hold.
      const isAtRisk =
        mayRepeat &&
        batchOf(history, run).some(({ number }) => number + 1 >= RETRIES[trial.retry].failures)
      if (actual !== expected && !(isAtRisk && actual === 'RateLimited, RateLimited'))
        yield `the breaker of ${run.name} threw ${actual}, not ${expected}`
      if (!mayRepeat) {
        if (later.some((each) => has(each, 'provider-down')))
          yield `the at-most-once request of ${run.name} was repeated`
        continue
      }
      // A newer job of its key takes its place, and the run gets no entry of its own.
      if (later.length === 0 && jobs.some((job) => job.id === run.job && job.successor)) continue
      if (!run.entry?.error?.startsWith(PROVIDER_ERROR))
        yield `${run.name} was recorded without its cause: ${run.entry?.error}`
      if (!isPutBack(run) && !wasReset(history, run))
        yield `the outage of ${run.name} used up a failure`
    }
  },

  *'outage-holds'(history) {
    const { trial, runs, facts, outages } = history
    // A server that is down cannot store the hold.
    if (trial.event !== 'long-outage' || outages !== undefined) return
    const [resumed] = only(facts, 'event-over')
    for (const run of runs.filter((each) => has(each, 'provider-down') && !isInterrupted(each))) {
      if (isBefore(run.last, resumed) && !has(history, 'held'))
        yield `the outage of ${run.name} did not hold its queue or group`
    }
  },
}

function isInterrupted(run: ObservedRun): boolean {
  return run.isLost || has(run, 'aborted')
}

/** A merge resets the failures, and so does a step that succeeds. */
function wasReset({ trial, jobs }: History, run: ObservedRun): boolean {
  const { job, entry } = run
  if (entry?.outcome !== 'retried' || entry.failures !== 0) return false
  return (
    has(run, 'step-recorded') ||
    // The patch adds a step that logs no fact.
    (trial.steps === 'checked' && only(run.facts, 'patched').some(({ value }) => value)) ||
    jobs.some((each) => each.id === job && countEntries(each, 'merged') > 0)
  )
}
