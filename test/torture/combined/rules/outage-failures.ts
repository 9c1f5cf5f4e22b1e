import { has, isCrash, wasAborted } from '../history.ts'
import type { ObservedRun } from '../history.ts'
import { mayRepeat, RETRIES, transactionItem } from '../kinds.ts'
import type { Trial } from '../kinds.ts'
import { only } from '../log.ts'

const DATABASE_ERROR =
  /Database|Connection|Lock|connection|timeout|ECONN|EPIPE|the database system is/

/** Whether the worker has recorded an error of the database or of a lock. A crash is none. */
export function hasDatabaseError({ entry }: ObservedRun): boolean {
  if (entry === undefined || isCrash(entry)) return false
  return ['retried', 'dead'].includes(entry.outcome) && DATABASE_ERROR.test(entry.error ?? '')
}

/** The journal shows such a run as `retried`, with an unchanged count of failures. */
export function isPutBack({ entry, facts }: ObservedRun): boolean {
  const before = only(facts, 'options')[0]?.failures
  return entry?.outcome === 'retried' && before !== undefined && entry.failures === before
}

/** When Millrace gives up in an outage, the run is lost or put back. These are the exceptions. */
export function mayFailInOutage(trial: Trial, run: ObservedRun): boolean {
  const error = run.entry?.error ?? ''
  // The signal shows only the first reason, which may be an expired lease.
  if (wasAborted(run, 'RunTimeoutError') || error.startsWith('RunTimeoutError')) return true
  const calls = new Set(only(run.facts, 'rejected').map(({ call }) => call))
  // The application's own code has failed.
  if (calls.has('withLock')) return true
  if (calls.has('checkpoint')) return !mayRepeat(trial)
  if (has(run, 'tx-requested') && !isTransactionRecorded(trial, run)) {
    // It was cut off, or the application's own pool has failed.
    if (has(run, 'tx-began')) return true
    if (error.startsWith('LockLostError')) return false
    if (trial.transaction === 'library') return true
  }
  return trial.workflow !== 'none' && prefersFailure(trial, run)
}

function isTransactionRecorded(trial: Trial, { facts }: ObservedRun): boolean {
  return only(facts, 'step-recorded').some(({ item }) => item === transactionItem(trial))
}

/** An unrecorded step counts as a failure if a crash may end the job, and a failure does not. */
function prefersFailure({ retry }: Trial, { number, entry }: ObservedRun): boolean {
  const { crashes = Infinity } = RETRIES[retry]
  // The worker knows only that each earlier run may have crashed.
  return number >= crashes && entry?.outcome === 'retried'
}
