import {
  countEntries,
  currentRuns,
  finalRun,
  followsRestart,
  has,
  hasTwoSteps,
  hasWorked,
  isBefore,
  isPatched,
  pairsOf,
  runsOf,
  skipsDiscarded,
  splitAtRestart,
} from '../history.ts'
import type { History, ObservedRun, Rule } from '../history.ts'
import { concurrencyOf, eventItem, groupOf, hasAtMostOnceStep, ITEMS } from '../kinds.ts'
import { only } from '../log.ts'

const REPEATED_BY_OLD_CODE = 'lacks a patch, and repeated the effect of its at-most-once step'

/** What holds across all runs of a job: its output, patches, slots and at-most-once steps. */
export const LONG_JOB_RULES: Readonly<Record<string, Rule>> = {
  *'output-once'(history) {
    for (const { job: id, state, chunks } of only(history.facts, 'read')) {
      const job = history.jobs.find((each) => each.id === id)
      if (job === undefined) continue
      if (state !== job.state && countEntries(job, 'redriven') === 0) {
        yield `a reader saw ${id} end as ${state}, but it is ${job.state}`
      }
      const final = finalRun(history, job)
      if (final === undefined || state !== 'completed') continue
      // Without steps or a carry, the handler itself repeats what it emitted before a pause.
      const { workflow, carry } = history.trial
      if (
        workflow === 'none' &&
        carry === 'none' &&
        runsOf(history, id).some((run) => has(run, 'pausing') && !has(run, 'restarting'))
      )
        continue
      if (tookBothSteps(history, id)) continue
      const text = chunks.map((chunk) => chunk.text).join()
      if (text !== expectedOutput(history, final)) yield `a reader of ${id} kept [${text}]`
      if (chunks.some(({ revision = final.revision }) => revision !== final.revision)) {
        yield `a reader of ${id} kept the output of a replaced input`
      }
    }
  },

  *'patch-is-stable'(history) {
    for (const runs of history.jobs.flatMap(({ id }) =>
      splitAtRestart(history, runsOf(history, id)),
    )) {
      const id = runs[0]?.job
      const values = new Set(
        runs.flatMap((run) => only(run.facts, 'patched')).map(({ value }) => value),
      )
      if (values.size > 1) yield `${id} took both sides of a patch`
      const decision = runs.find((run) => has(run, 'patched'))
      if (decision === undefined) continue
      const oldRuns = runs.filter((run) => has(run, 'unpatched') && run.number < decision.number)
      // A lost run of the new release may have recorded the patch without reporting it.
      const firstNew = runs.findIndex((run) => !has(run, 'unpatched'))
      if (values.has(true) && runs.slice(0, firstNew).some((run) => has(run, 'step-recorded'))) {
        yield `${id} got a patch after it had passed that point`
      }
      if (values.has(false) && oldRuns.length === 0) {
        yield `the new job ${id} did not get a patch`
      }
    }
  },

  *'step-at-most-once'(history) {
    const { trial, runs } = history
    if (!hasAtMostOnceStep(trial)) return
    const calls = runs.filter((run) => !has(run, 'limited') && hasWorked(run, eventItem(trial)))
    for (const [first, second] of pairsOf(calls)) {
      if (first.job !== second.job) continue
      // As documented, the paths mix if old code runs between the patch and its step.
      const mayHavePatch = runsOf(history, first.job).some(
        (run) => run.number < first.number && !has(run, 'unpatched'),
      )
      if (mayHavePatch && has(first, 'unpatched') && isPatched(second)) continue
      yield isPatched(first) && has(second, 'unpatched')
        ? `${second.name} ${REPEATED_BY_OLD_CODE}`
        : `${second.name} repeated an at-most-once step`
    }
  },

  *'jobs-keep-slots'(history) {
    const { trial, jobs } = history
    if (trial.quota !== 'counts-jobs') return
    const runs = currentRuns(history)
    // A retried job has ended in between, and a merged one may have changed its group.
    const spans = jobs
      .filter((job) => countEntries(job, 'redriven', 'merged') === 0)
      .map(({ id }) => runs.filter(({ job }) => job === id).map(({ start }) => start))
    for (const { start, name } of runs.filter(({ isLost }) => !isLost)) {
      const holders = spans.filter(
        ([first, ...later]) =>
          first !== undefined &&
          first.job !== start.job &&
          (trial.limit !== 'tenant' || groupOf(trial, first) === groupOf(trial, start)) &&
          isBefore(first, start) &&
          isBefore(start, later.at(-1)),
      )
      if (holders.length >= concurrencyOf(trial))
        yield `${name} took the slot of ${holders[0]?.[0]?.job}`
    }
  },
}

/** Each side of the patch then has its own output. */
function tookBothSteps(history: History, job: string): boolean {
  const item = eventItem(history.trial)
  const callers = runsOf(history, job).filter(
    (run) => (hasWorked(run, item) && !has(run, 'limited')) || has(run, 'step-failed'),
  )
  return pairsOf(callers).some((pair) => hasTwoSteps(history, pair, item))
}

function expectedOutput(history: History, final: ObservedRun): string {
  const { trial } = history
  const hasChild = trial.workflow === 'child' || trial.workflow.endsWith('children')
  const hasFailed = runsOf(history, final.job).some((run) => has(run, 'step-failed'))
  const beforeRestart = followsRestart(history, final) ? ITEMS.slice(0, eventItem(trial)) : []
  const isDiscarded = (item: number): boolean =>
    (hasFailed && item === eventItem(trial)) || skipsDiscarded(history, final.job, item)
  return [...beforeRestart, ...ITEMS.filter((item) => !isDiscarded(item))]
    .flatMap((item) => [...(item === 2 && hasChild ? ['child'] : []), `<${item}`, `${item}>`])
    .join()
}
