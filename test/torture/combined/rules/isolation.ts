import { has, overlapsAny } from '../history.ts'
import type { History, ObservedRun, Span } from '../history.ts'
import { LEASE_MS } from '../kinds.ts'
import { only } from '../log.ts'
import { CONNECTION_ERROR } from '../outages.ts'

/** Whether something that the run needs was down while it ran. */
export function wasInterrupted({ outages, facts }: History, run: ObservedRun): boolean {
  if (outages === undefined) return false
  const { loses, spans } = outages
  const isExposed = loses === 'everything' || (loses === 'effects' && has(run, 'tx-requested'))
  // After `ready`, a run logs nothing until the operator lets it proceed.
  const [proceed] = run.last.what === 'ready' ? only(facts, 'proceed') : []
  const last = proceed !== undefined && proceed.at > run.last.at ? proceed : run.last
  return isExposed && overlapsAny(spans, spanOf({ ...run, last }))
}

/** Work that does not need the stopped server loses no lease, gets no error, and does not wait for it. */
export function* isolationViolations(history: History): Iterable<string> {
  const { trial, runs, facts, outages } = history
  if (outages === undefined || outages.loses === 'everything') return
  const { spans, probes, loses } = outages

  /** Without a process, any counts. */
  function hasOtherCause(span: Span, process?: string): boolean {
    const isMeant = (name: string): boolean => name === (process ?? name)
    const lags = only(probes, 'lagged')
      .filter((lag) => isMeant(lag.process))
      .map(({ since, at }) => ({ from: since, to: at + LEASE_MS }))
    return overlapsAny(lags, span) || only(facts, 'process-hit').some((hit) => isMeant(hit.target))
  }
  const isSuspect = (span: Span, process: string): boolean =>
    overlapsAny(spans, span) && !hasOtherCause(span, process)

  for (const run of runs) {
    if (wasInterrupted(history, run) || !isSuspect(spanOf(run), run.start.process)) continue
    if (run.isLost && !wasForced(history, run)) {
      yield `${run.name} lost its lease while another server was down`
    }
    // These end a session on purpose.
    if (has(run, 'aborted') || ['ended-session', 'deadlock'].includes(trial.event)) continue
    const error = run.entry?.error ?? ''
    if (CONNECTION_ERROR.test(error) || error.startsWith('DatabaseError')) {
      yield `${run.name} failed with ${error} while another server was down`
    }
  }
  for (const { call, error, at, process } of only(facts, 'call-failed')) {
    if (loses === 'effects' && call === 'consume') continue
    if (isSuspect({ from: at, to: at }, process)) yield `${call} failed with ${error}`
  }
  for (const { job, at } of only(probes, 'probe-sent')) {
    const [first, second] = only(probes, 'probe-started').filter((start) => start.job === job)
    if (first === undefined) continue
    const wait = { from: at, to: first.at }
    if ((first.number > 1 || first.at - at > LEASE_MS * 1.5) && !hasOtherCause(wait)) {
      yield `the probe ${job} waited ${first.at - at} ms while another server was down`
    }
    if (second !== undefined && !hasOtherCause({ from: at, to: second.at }, first.process)) {
      yield `the probe ${job} ran twice while another server was down`
    }
  }
}

/** A forced cancellation takes the lease on purpose. */
function wasForced({ trial, facts }: History, run: ObservedRun): boolean {
  const [aborted] = only(run.facts, 'aborted')
  if (trial.cancel !== 'forced' || aborted === undefined) return false
  return only(facts, 'cancelling').some(
    ({ job, position }) => job === run.start.job && position < aborted.position,
  )
}

/** The worker records the outcome after the last fact, within the lease. */
function spanOf({ start, last }: ObservedRun): Span {
  return { from: start.at, to: last.at + LEASE_MS }
}
