import {
  abortOf,
  currentRuns,
  has,
  isBefore,
  isCrash,
  isRetried,
  pairsOf,
  previousRun,
} from '../history.ts'
import type { History, ObservedRun, Rule } from '../history.ts'
import {
  concurrencyOf,
  GRACE_MS,
  groupOf,
  isLive,
  LEASE_MS,
  mayRepeat,
  RATE_INTERVAL_MS,
} from '../kinds.ts'
import type { Trial } from '../kinds.ts'
import { only } from '../log.ts'

/** What must not happen at the same time. */
export const EXCLUSION_RULES: Readonly<Record<string, Rule>> = {
  *'one-lease'({ trial, runs, jobs }) {
    for (const [first, second] of pairsOf(runs)) {
      if (first.job !== second.job) continue
      if (first.number === second.number) yield `${first.name} started twice`
      // Without a limit or a key, a retry does not wait for a handler that timed out.
      if (overlaps(trial, first, second) && abortOf(first, 'RunTimeoutError') === undefined) {
        yield `${second.name} started beside ${first.name}`
      }
    }
    for (const { id, state, result, run, journal } of jobs) {
      const latest = Math.max(
        run,
        ...runs.filter(({ job }) => job === id).map(({ number }) => number),
      )
      if (state === 'completed' && trial.handler !== 'outbox' && result !== latest) {
        yield `${id} has the result of run ${String(result)} instead of ${latest}`
      }
      for (const { at, claimedAt = 0 } of journal.filter(isCrash)) {
        if (at - claimedAt < LEASE_MS * 0.75) yield `${id} was recovered before its lease expired`
      }
    }
  },

  *'one-run-per-key'(history) {
    const { trial, runs } = history
    if (trial.dedup === 'none' || trial.dedup === 'independent') return
    for (const [first, second] of pairsOf(runs)) {
      if (first.key !== second.key) continue
      if (!overlaps(trial, first, second) && !endedBeforeRecovery(first, second)) continue
      if (trial.cancel === 'forced' && isCancelling(history, first, second)) continue
      yield `${second.name} started beside ${first.name}`
    }
  },

  *'live-is-exclusive'(history) {
    if (!isLive(history.trial)) return
    for (const [first, second] of pairsOf(history.runs)) {
      if (first.key !== second.key || isCancelling(history, first, second)) continue
      if (first.job === second.job || first.isLost || second.isLost) continue
      if (isRetried(history, first) || isRetried(history, second)) continue
      if (isBefore(previousRun(history, second)?.start, first.start)) {
        yield `${first.name} started before ${second.job} had ended`
      }
    }
  },

  *'outbox-one-at-a-time'({ trial, runs }) {
    if (trial.handler !== 'outbox') return
    for (const [first, second] of pairsOf(runs)) {
      if (first.key === second.key && overlaps(trial, first, second)) {
        yield `${second.name} started beside ${first.name}`
      }
    }
  },

  *'limits-hold'(history) {
    const { trial, facts } = history
    const runs = currentRuns(history)
    const max = concurrencyOf(trial)
    for (const run of runs) {
      const others = runs
        .filter((other) => overlaps(trial, other, run))
        .filter((other) => trial.limit !== 'cap-1' || sharesCap(other, run))
        .filter(
          (other) =>
            trial.limit !== 'tenant' || groupOf(trial, other.start) === groupOf(trial, run.start),
        )
      if (others.length >= max) yield `${run.name} exceeded the limit, beside ${others[0]?.name}`
    }
    for (const { jobs } of only(facts, 'claimed')) {
      if (jobs > 1) yield `concurrent claims got ${jobs} jobs under a limit of 1`
    }
    if (trial.limit !== 'rate' && trial.limit !== 'cost') return
    const inserts = only(facts, 'enqueued').filter(({ outcome }) => outcome === 'inserted')
    const charged = runs.filter(({ number }) => trial.quota !== 'counts-jobs' || number === 1)
    for (const { since } of inserts) {
      // Jobs that did not exist at that time were claimed after it.
      const later = charged.filter((run) =>
        inserts.some((call) => call.job === run.job && call.since >= since),
      )
      const early = later.find(
        ({ start }, index) => start.at - since < (index - 1) * RATE_INTERVAL_MS,
      )
      if (early !== undefined) yield `${early.name} exceeded the rate`
    }
  },

  *'one-lock-holder'({ trial, runs }) {
    // A job that cannot repeat has no other chance to record what it has done.
    for (const run of mayRepeat(trial) ? runs : []) {
      const [request] = only(run.facts, 'tx-requested')
      if (request?.hasLock && only(run.facts, 'tx-began').some(({ hasLock }) => !hasLock)) {
        yield `${run.name} lost its lock while it waited, and still began its transaction`
      }
    }
    const holds = runs
      .flatMap((run) => only(run.facts, 'locked').map((locked) => ({ run, locked })))
      .toSorted((a, b) => a.locked.token - b.locked.token)
    for (const [first, second] of pairsOf(holds)) {
      const [request] = only(first.run.facts, 'locking')
      const [release] = only(first.run.facts, 'unlocking')
      if (first.locked.token === second.locked.token || isBefore(second.locked, request)) {
        yield `the token of ${first.run.name} is not above all earlier ones`
      }
      const mayHaveExpired = second.locked.at - (request?.at ?? 0) >= LEASE_MS * 0.9
      if (isBefore(second.locked, release) && !mayHaveExpired && !has(first.run, 'abandoned')) {
        yield `${second.run.name} got the lock of ${first.run.name}`
      }
    }
  },

  *'no-lock-after-end'({ trial, runs }) {
    for (const run of runs) {
      // The handler of a batch works for all of its runs.
      const together =
        trial.handler === 'batch'
          ? runs.filter(({ start }) => start.batch === run.start.batch)
          : [run]
      const [locked] = only(run.facts, 'locked')
      const ends = together.map(
        (each) =>
          abortOf(each, 'RunTimeoutError', 'LeaseLostError') ?? only(each.facts, 'abandoned')[0],
      )
      if (ends.every((end) => isBefore(end, locked))) yield `${run.name} got a lock after its end`
    }
  },
}

/** Whether `second` started while `first` was in progress, and had to wait for it. */
function overlaps(trial: Trial, first: ObservedRun, second: ObservedRun): boolean {
  if (!isBefore(first.start, second.start) || !isBefore(second.start, first.last)) return false
  if (first.isLost || second.isLost) return false
  const timeout = abortOf(first, 'RunTimeoutError')
  if (timeout !== undefined) return second.start.at - timeout.at < LEASE_MS * 0.75
  const shutdown = abortOf(first, 'ShutdownError')
  if (shutdown === undefined) return true
  // With this option, or in an at-most-once job, the signal aborts only at the end of the grace period.
  if (trial.abort === 'after-grace') return isBefore(second.start, shutdown)
  return first.entry?.outcome !== 'dead' && second.start.at - shutdown.at < GRACE_MS / 2
}

/** Whether all of `second` happened while the lost run `first` still had its lease. */
function endedBeforeRecovery(first: ObservedRun, second: ObservedRun): boolean {
  if (first.entry === undefined || !isCrash(first.entry)) return false
  if (second.entry === undefined || second.isLost) return false
  return isBefore(first.start, second.start) && second.entry.at < first.entry.at - LEASE_MS / 4
}

/** A cap counts the runs of one worker, until they time out. */
function sharesCap(first: ObservedRun, second: ObservedRun): boolean {
  return first.start.process === second.start.process && !abortOf(first, 'RunTimeoutError')
}

function isCancelling({ facts }: History, run: ObservedRun, next: ObservedRun): boolean {
  return only(facts, 'cancelling').some(
    (fact) => fact.job === run.job && isBefore(fact, next.start),
  )
}
