import {
  abortOf,
  batchOf,
  countEntries,
  finalRun,
  has,
  hasTwoSteps,
  isBefore,
  isCrash,
  isRetried,
  previousRun,
  runsOf,
  wasAborted,
} from '../history.ts'
import type { ObservedRun, Rule } from '../history.ts'
import {
  BACKOFF_MS,
  BATCH_SIZE,
  GRACE_MS,
  mayRepeat,
  RETRIES,
  TIMEOUT_MS,
  WITHIN_MS,
} from '../kinds.ts'
import type { Trial } from '../kinds.ts'
import { only } from '../log.ts'
import { isolationViolations, wasInterrupted } from './isolation.ts'
import { hasDatabaseError, isPutBack, mayFailInOutage } from './outage-failures.ts'
import { endedWithMistake } from './refusals.ts'

/** Whether jobs run, and how they end. */
export const OUTCOME_RULES: Readonly<Record<string, Rule>> = {
  *'every-job-ends'({ jobs, children, errors }) {
    for (const { id, state } of [...jobs, ...children]) {
      if (state === 'pending' || state === 'running') yield `${id} is still ${state}`
    }
    yield* errors
  },

  *'at-least-once'(history) {
    const { facts, jobs } = history
    for (const { job } of only(facts, 'enqueued', 'enqueued-invalid')) {
      if (!jobs.some(({ id }) => id === job)) yield `${job} was enqueued and does not exist`
    }
    for (const job of jobs) {
      const run = finalRun(history, job)
      const isDone = run !== undefined && has(run, 'returned', 'tx-ending') && !has(run, 'failing')
      if (job.state === 'completed' && !isDone) yield `${job.id} completed, but no handler did`
      const isRequested = only(facts, 'cancelling').some((fact) => fact.job === job.id)
      if (job.state === 'completed' && !isRequested && run && mustBeDiscarded(history.trial, run))
        yield `${job.id} completed with a result that followed the end of its lease`
      if (job.state === 'cancelled' && !isRequested && job.successor === undefined) {
        yield `${job.id} was cancelled without a request or a successor`
      }
    }
  },

  *'only-if-committed'({ facts, jobs, runs }) {
    for (const { key, revision } of only(facts, 'rolled-back')) {
      const run = runs.find(({ start }) => start.key === key && start.revisions.includes(revision))
      if (run !== undefined) yield `${run.name} has an input that was rolled back`
    }
    for (const { job, revision } of only(facts, 'receipt-missing')) {
      yield `${job} started before the transaction of revision ${revision} was visible`
    }
    for (const { id } of jobs) {
      if (!only(facts, 'enqueued', 'enqueued-invalid').some(({ job }) => job === id))
        yield `no call returned ${id}`
    }
  },

  *'at-most-once'(history) {
    if (history.trial.retry !== 'at-most-once') return
    for (const run of history.runs) {
      const previous = previousRun(history, run)
      if (previous === undefined || has(previous, 'pausing', 'limited')) continue
      if (previous.entry?.isRefusal) continue
      // A workflow is replayed after a wait, and to receive the failure of a step that timed out.
      const isReplay =
        previous.entry?.outcome === 'paused'
          ? has(previous, 'waiting', 'ending')
          : wasAborted(previous, 'RunTimeoutError')
      const done = new Set(only(previous.facts, 'working').map(({ item }) => item))
      const repeats = only(run.facts, 'working').some(
        ({ item }) => done.has(item) && !hasTwoSteps(history, [previous, run], item),
      )
      if (history.trial.workflow !== 'none' && isReplay && !repeats) continue
      if (isRetried(history, run) && !isRetried(history, previous)) continue
      yield `${run.name} repeats an at-most-once job`
    }
  },

  *retries(history) {
    const { failures, crashes = Infinity } = RETRIES[history.trial.retry]
    for (const job of history.jobs) {
      const runs = runsOf(history, job.id)
      const lost = new Set(job.journal.filter(isCrash).map(({ run }) => run)).size
      const refused = job.journal.filter(({ isRefusal }) => isRefusal).length
      const failed =
        countEntries(job, 'retried', 'dead') - refused + (crashes === Infinity ? lost : 0)
      const mayDie =
        failed >= failures || lost >= crashes || runs.some((run) => has(run, 'giving-up'))
      if (job.state === 'dead' && !mayDie) yield `${job.id} is dead below its limits`
      // These reset the counts.
      if (countEntries(job, 'merged', 'redriven') > 0) continue
      const thrown = runs.filter(
        (run) => has(run, 'failing') && !run.isLost && !has(run, 'aborted'),
      )
      // A step counts its own failures.
      const counted = thrown.filter(
        (run) => history.trial.workflow === 'none' || has(run, 'exposed'),
      )
      if (counted.length > failures || lost > crashes) yield `${job.id} ran beyond its limits`
      for (const run of thrown) {
        const next = runs.find(({ number }) => number > run.number)
        // Half, because each client estimates the server's clock.
        if (next !== undefined && next.start.at - run.last.at < BACKOFF_MS / 2) {
          yield `${next.name} started without a backoff`
        }
      }
    }
  },

  *'healthy-runs-succeed'(history) {
    yield* isolationViolations(history)
    for (const run of history.runs) {
      if (batchOf(history, run).some((each) => has(each, 'failing', 'giving-up'))) continue
      // The run after a step's last attempt was interrupted receives the failure of that step.
      const previous = previousRun(history, run)
      const wasCut = previous !== undefined && (previous.isLost || has(previous, 'aborted'))
      if (wasCut && run.entry?.error?.startsWith('StepFailedError') && !has(run, 'working'))
        continue
      // Before the next check, because the lease can expire while the worker waits to record a failure.
      if (wasInterrupted(history, run) && hasDatabaseError(run)) {
        if (!isPutBack(run) && !mayFailInOutage(history.trial, run))
          yield `an outage counted as the failure of ${run.name}: ${run.entry?.error}`
        continue
      }
      if (!hasFailed(run) || has(run, 'aborted', 'limited', 'provider-down')) continue
      // Code without a patch leaves the job to code that has it.
      const mayHavePatch = runsOf(history, run.job).some(
        (each) => each.number < run.number && !has(each, 'unpatched'),
      )
      if (
        mayHavePatch &&
        has(run, 'unpatched') &&
        run.entry?.error?.includes('is not started, because')
      )
        continue
      // The server may end a session, and a lock may expire.
      if ((has(run, 'tx-requested', 'locking') || run.wasHit) && hasDatabaseError(run)) continue
      yield `${run.name} failed with ${run.entry?.error}`
    }
  },

  *'deploy-is-no-failure'({ trial, runs, jobs, facts }) {
    for (const { change, state } of only(facts, 'member-changed'))
      if (state !== 'completed') yield `a job is ${state} because its member was ${change}`
    if (trial.retry === 'at-most-once') return
    for (const run of runs) {
      if (trial.abort === 'after-grace') yield* graceViolations(trial, run)
      if (!wasAborted(run, 'ShutdownError') || !has(run, 'exposed')) continue
      const job = jobs.find(({ id }) => id === run.job)
      const isCounted =
        job && job.failures > countEntries(job, 'retried', 'stale-recovered', 'dead')
      if (hasFailed(run) || isCounted) yield `the shutdown of ${run.name} counted as a failure`
    }
  },

  *'429-is-no-failure'(history) {
    for (const run of history.runs) {
      if (!has(run, 'limited') || has(run, 'aborted')) continue
      if (batchOf(history, run).some((each) => has(each, 'failing'))) continue
      if (hasFailed(run)) yield `the 429 of ${run.name} failed with ${run.entry?.error}`
    }
  },

  *'cancel-is-final'(history) {
    for (const run of history.runs.filter((each) => wasAborted(each, 'CancelledError'))) {
      const next = runsOf(history, run.job).find(({ number }) => number > run.number)
      if (next !== undefined) yield `${next.name} started after its job was cancelled`
    }
  },

  *'budget-wait-is-free'({ trial, runs }) {
    if (trial.connections !== '4' || trial.transaction !== 'worker') return
    for (const run of runs) {
      const timeout = abortOf(run, 'RunTimeoutError')
      const [request] = only(run.facts, 'tx-requested')
      if (request === undefined || request.at - run.start.at > TIMEOUT_MS / 2) continue
      // The budget allows one transaction, which another run had from the request to the timeout.
      const holder = runs.find(
        (other) =>
          other.start.process === run.start.process &&
          other.entry?.outcome === 'completed' &&
          isBefore(only(other.facts, 'tx-began')[0], request) &&
          isBefore(timeout, only(other.facts, 'tx-ending')[0]),
      )
      if (holder !== undefined) yield `${run.name} timed out while it waited for a connection`
    }
  },

  *'batch-isolates'(history) {
    // With one attempt, a job never gets a smaller batch.
    if (['at-most-once', 'one-failure'].includes(history.trial.retry)) return
    for (const job of history.jobs.filter(({ state }) => state === 'dead')) {
      const run = runsOf(history, job.id).find(({ number }) => number === job.run)
      if (run === undefined || has(run, 'exposed')) continue
      if (batchOf(history, run).some((other) => has(other, 'exposed'))) {
        yield `${run.name} died in a batch with the bad job`
      }
    }
  },

  *'batch-waits'(history) {
    const { trial, runs, facts } = history
    const [first] = runs
    if (trial.handler !== 'batch' || !['none', 'rate'].includes(trial.limit)) return
    if (first?.number !== 1 || batchOf(history, first).length === BATCH_SIZE) return
    const since = Math.min(...only(facts, 'enqueued', 'enqueued-invalid').map((call) => call.since))
    if (first.start.at - since < WITHIN_MS * 0.8) yield `${first.name} did not wait for other jobs`
  },
}

/** With `abort: 'after-grace'`, work in progress gets the grace period, and no further step starts. */
function* graceViolations({ workflow }: Trial, run: ObservedRun): Iterable<string> {
  const [stopping] = only(run.facts, 'stopping')
  if (stopping === undefined) return
  const [survived] = only(run.facts, 'survived')
  const abort = abortOf(run, 'ShutdownError')
  if (abort && !isBefore(survived, abort) && abort.at - stopping.since < GRACE_MS * 0.75) {
    yield `${run.name} was aborted before the end of the grace period`
  }
  if (workflow !== 'none' && isBefore(survived, only(run.facts, 'working').at(-1))) {
    yield `${run.name} started a step during the shutdown`
  }
}

/** `refusal-is-no-failure` judges the error of a refusal. */
function hasFailed(run: ObservedRun): boolean {
  const { entry, isLost } = run
  if (endedWithMistake(run)) return false
  return !isLost && (entry?.outcome === 'retried' || entry?.outcome === 'dead')
}

/** Every generated handler reads its signal. A last attempt keeps its result if the process had stalled. */
function mustBeDiscarded(trial: Trial, run: ObservedRun): boolean {
  if (trial.isOld || trial.handler === 'claim' || !mayRepeat(trial)) return false
  const [options] = only(run.facts, 'options')
  if ((options?.failures ?? 0) + 1 >= (options?.failureLimit ?? 0)) return false
  const isFinal = trial.transaction !== 'none' && trial.workflow === 'none'
  const [end] = only(run.facts, isFinal ? 'tx-requested' : 'returned')
  return isBefore(abortOf(run, 'LeaseLostError'), end)
}
