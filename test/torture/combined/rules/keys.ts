import {
  abortOf,
  countEntries,
  finalRun,
  followsRestart,
  has,
  invalidJob,
  isBefore,
  isRejection,
  isRetried,
  pairsOf,
  previousRun,
  runsOf,
} from '../history.ts'
import type { History, ObservedJob, Rule } from '../history.ts'
import { BACKOFF_MS, DEBOUNCE_MS, isLive, isRetriedById, PROVIDER_ERROR } from '../kinds.ts'
import { only } from '../log.ts'

export const REPLACING: ReadonlySet<string> = new Set(['replace', 'debounce', 'live', 'rerun'])

/** Which inputs of a key run, and in which order. */
export const KEY_RULES: Readonly<Record<string, Rule>> = {
  *'newest-input-wins'(history) {
    const { trial, runs } = history
    if (!REPLACING.has(trial.dedup) || trial.origin === 'copy') return
    for (const [newer, older] of pairsOf(runs)) {
      if (newer.key !== older.key || older.revision >= newer.revision) continue
      // A step may be recorded even if its handler never learns of it.
      const previous = previousRun(history, older)
      if (trial.workflow !== 'none' && previous !== undefined) continue
      // A restart makes any job a started workflow.
      if (followsRestart(history, older)) continue
      if (isRetriedById(trial) && isRetried(history, older)) continue
      if (!older.isLost) yield `${older.name} started after ${newer.name}`
    }
  },

  *'no-input-lost'(history) {
    const { trial, facts, jobs } = history
    const calls = only(facts, 'enqueued')
    const isReplacing = REPLACING.has(trial.dedup)
    const isRerun = trial.dedup === 'rerun' || trial.debounceScope === 'live'
    for (const call of calls) {
      const job = jobs.find(({ id }) => id === call.job)
      const name = `revision ${call.revision} of ${call.key}`
      if (job === undefined) continue
      if (call.outcome === 'kept' || call.outcome === 'kept-or-replaced') {
        const isOpen = !isBefore(only(facts, 'drained')[0], call)
        const keeping = ['record', 'throttle', ...(isOpen ? ['keep', 'live', 'keeping-rerun'] : [])]
        if (!keeping.includes(trial.dedup)) yield `${name} was dropped as a duplicate`
        const resumed = runsOf(history, job.id).find(({ start }) => start.at > call.since)
        if (trial.dedup === 'keeping-rerun' && (resumed?.start.item ?? 0) > 0)
          yield `${name} got no rerun, although ${job.id} resumed from its carry`
        continue
      }
      const ran = finalRun(history, job)?.start.revisions
      const covers = (revision: number): boolean =>
        isReplacing ? revision >= call.revision : revision === call.revision
      if (ran !== undefined && !ran.some(covers)) yield `${job.id} completed without ${name}`
      if (job.successor === undefined) continue
      const isOvertaken = calls.some(
        (other) => other.job === job.successor && other.key === call.key && covers(other.revision),
      )
      // `invalid-input-waits` judges an invalid successor.
      if (!isOvertaken && job.successor !== invalidJob(history)?.id)
        yield `${name} was superseded by a job without a newer input`
      if (runsOf(history, job.id).some((run) => has(run, 'step-recorded'))) {
        yield `the started workflow ${job.id} was superseded`
      } else if (isRerun && endedInStep(history, job)) {
        yield `${job.id} was superseded by a rerun, although its first step had begun`
      }
    }
  },

  *'live-keeps-input'({ trial, runs }) {
    if (trial.dedup !== 'live' || trial.workflow === 'none') return
    for (const [first, second] of pairsOf(runs)) {
      if (first.job !== second.job || first.revision === second.revision) continue
      if (has(first, 'working'))
        yield `${second.name} has a new input, although its first step had begun`
    }
  },

  *'no-input-copied'({ facts, runs }) {
    for (const { job, key, start, name } of runs) {
      const own = only(facts, 'enqueued').filter(
        (call) => call.job === job && call.key === key && call.outcome !== 'kept',
      )
      for (const revision of start.revisions) {
        if (!own.some((call) => call.revision === revision)) {
          yield `${name} has revision ${revision}, which no call gave to its job`
        }
      }
    }
  },

  *'input-id-follows-input'({ runs, jobs }) {
    for (const [first, second] of pairsOf(runs)) {
      if (first.job !== second.job || first.start.inputId === undefined) continue
      if (first.start.inputId === second.start.inputId && first.revision !== second.revision)
        yield `${second.name} has the inputId of ${first.name}`
    }
    for (const { job, start, name } of runs) {
      // A restart is recorded as a pause.
      const isUnchanged = jobs.some(
        (each) => each.id === job && countEntries(each, 'merged', 'paused') === 0,
      )
      if (isUnchanged && (start.inputId ?? job) !== job) yield `${name} has a new inputId`
    }
  },

  *'backoff-is-kept'({ trial, jobs }) {
    // Steps have their own backoff, which a signal can interrupt.
    if (trial.keepBackoff === 'none' || trial.workflow !== 'none') return
    for (const { id, journal } of jobs) {
      const entries = journal.filter(({ outcome }) => outcome !== 'merged')
      for (const [index, entry] of entries.entries()) {
        if (entry.outcome !== 'retried' || isRejection(entry) || entry.isRefusal) continue
        // An outage waits for its hold, which began before this entry.
        if (entry.error?.startsWith(PROVIDER_ERROR)) continue
        const waitedMs = (entries[index + 1]?.claimedAt ?? Infinity) - entry.at
        if (waitedMs < BACKOFF_MS - 1) yield `${id} ran again after ${waitedMs} ms`
      }
    }
  },

  *'duplicates-merge'(history) {
    const { trial, facts, jobs, runs } = history
    if (trial.origin === 'copy') return
    const calls = only(facts, 'enqueued')
    for (const [first, second] of pairsOf(calls)) {
      if (first.key !== second.key || first.job === second.job) continue
      const isThrottled = jobs.some(
        ({ id, journal }) =>
          id === first.job &&
          journal.every(({ outcome }) => !['dead', 'cancelled', 'redriven'].includes(outcome)),
      )
      // While this run is in progress, no other job of its key or queue can start.
      const blocker = runs.find(
        (run) =>
          run.key === first.key &&
          !run.isLost &&
          run.start.at < Math.min(first.since, second.since) &&
          isBefore(second, only(run.facts, 'exposed')[0]) &&
          !isBefore(only(run.facts, 'aborted')[0], second),
      )
      // A debounced job that has become due is claimed, and then returned. A call in between finds no pending job.
      const mayBeClaimed =
        trial.dedup === 'debounce' &&
        second.at - Math.min(first.since, second.since) >= DEBOUNCE_MS - 1
      const isSerial =
        (isLive(trial) && !mayBeClaimed) || ['group-1', 'queue-1'].includes(trial.limit)
      const mustMerge =
        trial.dedup === 'record' ||
        (trial.dedup === 'throttle' && isThrottled && !has(history, 'retrying')) ||
        (!['none', 'independent'].includes(trial.dedup) && isSerial && blocker !== undefined)
      if (mustMerge) yield `${first.key} has the jobs ${first.job} and ${second.job}`
    }
  },

  *'outbox-order'(history) {
    for (const { messages } of only(history.facts, 'delivered')) {
      if (messages.join() !== '1,2,3,4') yield `the messages 1 to 4 arrived as ${messages.join()}`
    }
    if (history.trial.handler !== 'outbox') return
    yield* startsBehindInvalidMessage(history)
    const halts = history.trial.onDead === 'halt'
    if (halts) yield* startsBehindDeadMessages(history)
    for (const [first, second] of pairsOf(history.runs)) {
      if (first.key !== second.key || second.isLost) continue
      if (!halts && isRetried(history, second)) continue
      if (second.revision < first.revision) yield `${second.name} started after ${first.name}`
    }
  },
}

/** Whether a step failed or was interrupted in the job's last run. A crash leaves no record of the step. */
function endedInStep(history: History, job: ObservedJob): boolean {
  const run = runsOf(history, job.id).at(-1)
  if (history.trial.workflow === 'none' || run === undefined || run.isLost) return false
  // These start the job over.
  if (countEntries(job, 'merged', 'redriven') > 0) return false
  const end = only(run.facts, 'failing')[0] ?? abortOf(run, 'ShutdownError', 'RunTimeoutError')
  return isBefore(only(run.facts, 'working')[0], end)
}

function* startsBehindInvalidMessage({ facts, runs }: History): Iterable<string> {
  const [invalid] = only(facts, 'enqueued-invalid')
  const cancelling = only(facts, 'cancelling').find(({ job }) => job === invalid?.job)
  for (const call of only(facts, 'enqueued')) {
    if (call.key !== invalid?.key || !isBefore(invalid, call)) continue
    const run = runs.find(({ job, start }) => job === call.job && isBefore(start, cancelling))
    if (run !== undefined) yield `${run.name} overtook the invalid message ${invalid.job}`
  }
}

function* startsBehindDeadMessages({ facts, jobs, runs }: History): Iterable<string> {
  for (const { job, key, revision } of only(facts, 'enqueued')) {
    if (jobs.find(({ id }) => id === job)?.state !== 'dead') continue
    const skippedAt = only(facts, 'skipping').find((fact) => fact.job === job)?.position ?? Infinity
    for (const run of runs) {
      if (run.key === key && run.revision > revision && run.start.position < skippedAt)
        yield `${run.name} started while ${job} halted its key`
    }
  }
}
