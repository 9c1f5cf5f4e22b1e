import {
  countEntries,
  finalRun,
  followsRestart,
  has,
  hasTwoSteps,
  hasWorked,
  invalidJob,
  pairsOf,
  runsOf,
  skipsDiscarded,
  splitAtRestart,
  wasDiscarded,
} from '../history.ts'
import { REPLACING } from './keys.ts'
import type { History, ObservedJob, ObservedRun, Rule } from '../history.ts'
import { eventItem, followUpItems, ITEMS, LAST_ITEM } from '../kinds.ts'
import type { Trial } from '../kinds.ts'
import { only } from '../log.ts'

/** What jobs leave behind: rows, steps, carries, follow-ups, hooks and children. */
export const EFFECT_RULES: Readonly<Record<string, Rule>> = {
  *'exactly-once'({ trial, facts, jobs }) {
    for (const { actual, expected } of only(facts, 'booked')) {
      if (actual !== expected) yield `the orders left ${actual} instead of ${expected}`
    }
    if (trial.transaction === 'none') return
    for (const { id, state, effects, run } of jobs) {
      // A step commits before its job ends.
      const isRight =
        trial.workflow === 'none'
          ? effects.join() === (state === 'completed' ? `${run}` : '')
          : effects.length === 1 || (effects.length === 0 && state !== 'completed')
      if (!isRight) yield `${id} is ${state} with the writes of runs [${effects.join()}]`
    }
  },

  *'steps-once'(history) {
    const { trial, facts, runs, jobs, children } = history
    for (const { subject, actual, expected } of only(facts, 'revised')) {
      if (actual !== expected) yield `${subject}: ${actual} instead of ${expected}`
    }
    for (const pair of successiveRuns(runs)) {
      const [first, second] = pair
      for (const { item } of only(first.facts, 'step-recorded')) {
        if (wasDiscarded(history, pair, item) || hasTwoSteps(history, pair, item)) continue
        if (hasWorked(second, item)) yield `${second.name} repeated the recorded step ${item}`
      }
    }
    if (!trial.workflow.includes('child')) return
    const expected = trial.workflow.endsWith('children') ? 2 : 1
    for (const { id } of jobs.filter(({ state }) => state === 'completed')) {
      if (skipsDiscarded(history, id, 2)) continue
      const { length } = children.filter(({ parent }) => parent === id)
      if (length !== expected) yield `${id} has ${length} children instead of ${expected}`
      // A replaced child has no parent. A dead one may be retried under its id instead.
      const mustReplace = trial.workflow !== 'caught-child' && repeatsCall(history, id)
      if (mustReplace && children.every(({ parent }) => parent !== null)) {
        yield `${id} kept the completed child of a discarded call`
      }
    }
  },

  *'signal-is-read'(history) {
    for (const job of history.jobs) {
      const final = finalRun(history, job)
      if (final === undefined) continue
      // The last run replays every `receive` of the job.
      const read = only(final.facts, 'ending')[0]?.notes ?? []
      for (const { job: id, note, applied } of only(history.facts, 'signalled')) {
        const { length } = read.filter((each) => each === note)
        if (length === 0 && note > read.length && keepsReceiveEmpty(history, final, read)) continue
        if (id === job.id && length !== applied)
          yield `${id} read note ${note} ${length} times, and its call reported applied: ${applied}`
      }
    }
  },

  *'carry-resumes'(history) {
    const { runs, jobs } = history
    for (const [first, second] of successiveRuns(runs)) {
      if (followsRestart(history, first) !== followsRestart(history, second)) continue
      // A merge resets the carry. Concurrent calls have the same revision.
      const isMerged = jobs.some((job) => job.id === first.job && countEntries(job, 'merged') > 0)
      if (first.revision !== second.revision || (isMerged && first.key === 'late')) continue
      const isSaved = ['paused', 'retried'].includes(first.entry?.outcome ?? '')
      const ends =
        isSaved && !has(first, 'aborted') && !first.entry?.isRefusal
          ? (['failing', 'limited', 'provider-down', 'pausing'] as const)
          : []
      for (const { item } of only(first.facts, 'checkpointed', ...ends)) {
        if (second.start.item < item) yield `${second.name} started before the saved item ${item}`
      }
    }
  },

  *'carry-skips-nothing'(history) {
    const { trial, jobs } = history
    for (const job of jobs) {
      const final = finalRun(history, job)
      if (final === undefined) continue
      const runs = runsOf(history, job.id).filter(({ revision }) => revision === final.revision)
      const written = job.followUps.filter(({ revision }) => revision === final.revision)
      // An at-most-once step can be interrupted before its call.
      const isInDoubt = runs.some((run) => has(run, 'step-failed'))
      for (const item of ITEMS.filter((each) => !isInDoubt || each !== eventItem(trial))) {
        const kept = skipsDiscarded(history, job.id, item)
          ? runs
          : runs.filter((run) => !wasDiscarded(history, [run, final], item))
        if (!kept.some((run) => hasWorked(run, item))) yield `${job.id} skipped item ${item}`
      }
      if (trial.followUps === 'none') continue
      const labels =
        trial.followUps === 'per-attempt'
          ? ['attempt']
          : followUpItems(trial).map((item) => `item ${item}`)
      for (const label of labels) {
        if (!written.some((each) => each.label === label))
          yield `${job.id} lost follow-up "${label}"`
      }
    }
  },

  *'follow-ups-once'(history) {
    const { trial, jobs } = history
    for (const job of jobs) {
      const runs = runsOf(history, job.id)
      if (!runs.some(isWriter) && job.followUps.length > 0) {
        yield `${job.id} wrote follow-ups, but never paused or completed`
      }
      for (const { label, revision } of job.followUps) {
        const { length } = job.followUps.filter(
          (each) => each.label === label && each.revision === revision,
        )
        const own = runs.filter((run) => run.revision === revision)
        const [before = 0, after = 0] = splitAtRestart(history, own).map((part) =>
          Math.min(expectedWrites(job, part, label), maxWrites(trial, part)),
        )
        const expected = Math.max(1, before + after)
        if (length !== expected)
          yield `${job.id} wrote "${label}" ${length} times instead of ${expected}`
      }
    }
  },

  *'hook-per-ending'({ trial, jobs }) {
    if (trial.hook === 'none') return
    for (const job of jobs) {
      const hasHook = ['dead', 'cancelled'].includes(job.state) && job.successor === undefined
      const expected = countEntries(job, 'redriven') + Number(hasHook)
      if (job.hooks !== expected) yield `${job.id} has ${job.hooks} hooks instead of ${expected}`
    }
  },

  *'bulk-retry-skips-handled'(history) {
    const { trial, facts, jobs, children } = history
    const [retry] = only(facts, 'children-retried')
    if (retry === undefined) return
    for (const child of children.filter(({ state }) => state === 'dead')) {
      const parent = jobs.find(({ id }) => id === child.parent)
      if (parent === undefined) continue
      const isRetried =
        countEntries(child, 'redriven') >
        Number(trial.event === 'retry-from' && repeatsCall(history, parent.id))
      if (trial.workflow === 'counted-children') {
        if (parent.state !== 'completed' || parent.hooks > 0) continue
        const isDiscarded = skipsDiscarded(history, parent.id, 2)
        if (isDiscarded && isRetried)
          yield `${child.id} was retried, although its parent had discarded its call`
        const isSkipped = retry.skipped > 0 && hasNewerInput(history, parent.id)
        if (!isDiscarded && !isRetried && !isSkipped)
          yield `the counted child ${child.id} was not retried`
      } else if (hasContinued(runsOf(history, parent.id))) {
        if (isRetried) yield `${child.id} was retried, although its parent had caught its failure`
        else if (retry.skipped === 0) yield `${child.id} was skipped without a report`
      }
    }
  },

  *'erasure-is-complete'({ facts }) {
    for (const { left } of only(facts, 'erased')) {
      if (left > 0) yield `${left} descendants are left`
    }
  },
}

function isWriter(run: ObservedRun): boolean {
  const outcome = run.entry?.outcome
  return outcome === 'completed' || (outcome === 'paused' && has(run, 'pausing'))
}

/** A workflow writes a call once, but a run that pauses before any workflow method is not yet a workflow. */
function maxWrites({ workflow, hit }: Trial, runs: readonly ObservedRun[]): number {
  if (workflow === 'none') return Infinity
  if (hit === 'last') return 1
  return (
    1 + runs.filter((run) => isWriter(run) && has(run, 'pausing') && !has(run, 'patched')).length
  )
}

/** Without steps, each pause writes its own follow-ups. One that a carry kept has no call in its writer. */
function expectedWrites(job: ObservedJob, runs: readonly ObservedRun[], label: string): number {
  const countCalls = (some: readonly ObservedRun[]): number =>
    some.flatMap((run) => only(run.facts, 'followed-up')).filter((call) => call.label === label)
      .length
  // A merge can start the job over with the same revision.
  const lastMerge = job.journal.findLastIndex(({ outcome }) => outcome === 'merged')
  const later = runs.filter(({ entry }) => entry && job.journal.indexOf(entry) > lastMerge)
  const writers = later.filter(isWriter)
  const isKept = writers.length > 0 && countCalls(writers) === 0 && countCalls(later) > 0
  return countCalls(runs.filter(isWriter)) + Number(isKept)
}

function successiveRuns(runs: readonly ObservedRun[]): ReturnType<typeof pairsOf<ObservedRun>> {
  // A run that has lost its lease can still read what a later run recorded.
  return pairsOf(runs).flatMap(([first, second]) => {
    if (first.job !== second.job || first.number >= second.number) return []
    const facts = first.facts.filter(({ position }) => position < second.start.position)
    return [[{ ...first, facts }, second] as const]
  })
}

/** Whether the job has discarded its call of children, and made it again. */
function repeatsCall(history: History, job: string): boolean {
  const callers = runsOf(history, job).filter((run) => has(run, 'waiting'))
  return pairsOf(callers).some((pair) => wasDiscarded(history, pair, 2))
}

/** The parent caught or read the failure, and recorded a step after it. */
function hasContinued(runs: readonly ObservedRun[]): boolean {
  return runs.some(
    (run) =>
      has(run, 'caught', 'gathered') &&
      only(run.facts, 'step-recorded').some(({ item }) => item >= LAST_ITEM - 1),
  )
}

/** Whether a later job has replaced the input of this one's key. The job of an invalid input has no run that shows its key. */
function hasNewerInput(history: History, id: string): boolean {
  if (!REPLACING.has(history.trial.dedup)) return false
  const own = runsOf(history, id).at(-1)
  return (
    invalidJob(history) !== undefined ||
    history.runs.some(
      ({ job, key, revision }) =>
        // Two callers can enqueue the same revision.
        key === own?.key && (revision > own.revision || (revision === own.revision && job > id)),
    )
  )
}

/** A `receive` stays empty if an earlier run has ended after it, and a saved carry or follow-up may depend on that. */
function keepsReceiveEmpty(history: History, final: ObservedRun, read: readonly number[]): boolean {
  const { carry, followUps } = history.trial
  if (carry === 'none' && followUps === 'none') return false
  return runsOf(history, final.job).some(
    (run) =>
      run.number < final.number &&
      // Such a pause has opened it again.
      run.entry?.outcome !== 'paused' &&
      only(run.facts, 'ending').some(({ notes }) => notes.length === read.length),
  )
}
