import { currentRuns, isBefore } from '../history.ts'
import type { History, ObservedRun, Rule } from '../history.ts'
import { computedOptions, groupOf, MERGED_COST, RATE_INTERVAL_MS, RETRIES } from '../kinds.ts'
import { only } from '../log.ts'

/** Whether jobs have the options of their kind. The other rules check what those options do. */
export const DECLARATION_RULES: Readonly<Record<string, Rule>> = {
  *'declaration-applies'(history) {
    for (const run of currentRuns(history)) {
      if (!isOldJob(history, run)) yield* wrongOptions(history, run)
    }
  },

  *'old-jobs-are-updated'(history) {
    for (const run of currentRuns(history)) {
      if (isOldJob(history, run)) yield* wrongOptions(history, run)
    }
  },

  *'merged-cost-is-paid'({ trial, runs, facts }) {
    const calls = only(facts, 'enqueued')
    for (const { job, start, name } of runs) {
      if (computedOptions(trial, start).cost !== MERGED_COST) continue
      // It was claimed after the calls that it merges, and before jobs that were inserted later.
      const merged = calls.filter(
        (call) => call.job === job && start.revisions.includes(call.revision),
      )
      const paidAt =
        Math.max(...merged.map(({ since }) => since)) + MERGED_COST * RATE_INTERVAL_MS * 0.9
      const later = calls.filter(({ outcome, since }) => outcome === 'inserted' && since > start.at)
      const early = runs.find(
        (run) => run.start.at < paidAt && later.some((call) => call.job === run.job),
      )
      if (early !== undefined) yield `${early.name} started before the cost of ${name} was paid`
    }
  },
}

function isOldJob({ facts }: History, { job }: ObservedRun): boolean {
  const call = only(facts, 'enqueued').find((each) => each.job === job)
  return isBefore(call, only(facts, 'deployed')[0])
}

function* wrongOptions({ trial }: History, { name, start, facts }: ObservedRun): Iterable<string> {
  const { failures } = RETRIES[trial.retry]
  // An old worker, in the operator's process, may lack the timeout of the new handler.
  const needsTimeout =
    trial.timeout === 'set' || (trial.timeout === 'handler' && start.process !== 'operator')
  for (const options of only(facts, 'options')) {
    // A delivery shows neither its queue nor its limit.
    const { queue = trial.name, failureLimit = failures, group, hasTimeout } = options
    if (queue !== trial.name) yield `${name} is in the queue ${queue}`
    if (group !== groupOf(trial, start)) yield `${name} is in the group ${group}`
    if (failureLimit !== failures) yield `${name} may fail ${failureLimit} times`
    if (needsTimeout && !hasTimeout) yield `${name} has no timeout`
  }
}
