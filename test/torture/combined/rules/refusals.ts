import { batchOf, has, isBefore, runsOf } from '../history.ts'
import type { ObservedRun, Rule } from '../history.ts'
import { only } from '../log.ts'

/** A refused job waits until the operator continues it. If it stops other jobs, `every-job-ends` reports the stall. */
export const REFUSAL_RULES: Readonly<Record<string, Rule>> = {
  *'refused-job-waits'(history) {
    const [continuing] = only(history.facts, 'continuing')
    for (const run of history.runs.filter(({ entry }) => entry?.isRefusal)) {
      const next = runsOf(history, run.job).find(({ number }) => number > run.number)
      if (next !== undefined && !isBefore(continuing, next.start))
        yield `${next.name} started before its refused job was continued`
    }
  },

  *'refusal-is-no-failure'(history) {
    for (const run of history.runs.filter(endedWithMistake)) {
      const isShared = history.trial.refusal === 'client' && batchOf(history, run).length > 1
      const [{ failures = 0, failureLimit = 0 } = {}] = only(run.facts, 'options')
      // In a batch, any job may have caused the error of a call on the client.
      const mustFail = isShared && failures + 1 < failureLimit
      if (!isShared && !has(run, 'refusing')) yield `${run.name} got the refusal of another job`
      else if (run.entry?.outcome === 'dead') yield `${run.name} died of a refusal`
      else if (run.entry?.isRefusal && mustFail) yield `${run.name} was refused with its batch`
      else if (!run.entry?.isRefusal && !mustFail) yield `the refusal of ${run.name} was a failure`
      else if (run.entry?.isRefusal && (run.entry.failures ?? 0) > failures)
        yield `the refusal of ${run.name} used up a failure`
    }
  },
}

/** The run has the error of `provokeRefusal`, as a refusal or as a failure. */
export function endedWithMistake({ entry }: ObservedRun): boolean {
  return /it is a timestamp|dedup: null/.test(entry?.error ?? '')
}
