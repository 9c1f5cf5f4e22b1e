import { ContextResource } from '../../../core/async/context-resource.ts'
import { runChannel } from '../../../core/contracts/telemetry.ts'
import type { Origin } from '../../../core/contracts/telemetry.ts'
import type { JobTracing, ProcessSpan, TracedEnd } from '../../../core/contracts/tracing.ts'
import { documentOf } from '../../../jobs/inspect/records.ts'
import type { ActiveRun } from '../execution/active-run.ts'
import type { HandlerEnd } from '../handler/internals.ts'
import { queueFields } from '../../../core/stored-queue.ts'
import type { RecordedError } from '../../../core/recorded-error.ts'
import { CancelledError } from '../../../errors.ts'
import { traceContextOf } from '../../../jobs/define/trace-context.ts'

/** Starts each run in an async context of its own, with a span and on the diagnostics channel if those are in use. */
export interface RunStarter {
  /** `isObserved`: the diagnostics channel has subscribers. */
  start(run: ActiveRun, isObserved: boolean): void
  ended(run: ActiveRun, end: HandlerEnd): void
}

export function createRunStarter(origin: Origin, tracing: JobTracing | undefined): RunStarter {
  const observers = new WeakMap<ActiveRun, (end: HandlerEnd) => void>()

  function observe(run: ActiveRun, observer: (end: HandlerEnd) => void): void {
    const other = observers.get(run)
    observers.set(run, (end) => {
      observer(end)
      other?.(end)
    })
  }

  /** Publishes the run as one operation on the diagnostics channel. */
  function startObserved(run: ActiveRun): void {
    const { id, run: number, kind, queue, worker } = run
    const context = { origin, id, run: number, kind, ...queueFields(queue), worker }
    const decided = new Promise<HandlerEnd>((resolve) => {
      observe(run, resolve)
    })
    void runChannel.tracePromise(() => {
      run.start(run.startedAt)
      return decided
    }, context)
  }

  /** Calls the handler in a span. */
  function startTraced(run: ActiveRun, isObserved: boolean): void {
    if (tracing === undefined) return
    const span = traceRun(tracing, run)
    observe(run, (end) => {
      span.end(tracedEnd(run, end))
    })
    span.within(() => {
      if (isObserved) startObserved(run)
      else run.start(run.startedAt)
    })
  }

  return {
    start(run, isObserved) {
      // `AsyncLocalStorage.enterWith` changes the current async resource. So each run gets its own.
      const resource = new ContextResource('millrace.run')
      if (tracing !== undefined) resource.runInAsyncScope(startTraced, undefined, run, isObserved)
      else if (isObserved) resource.runInAsyncScope(startObserved, undefined, run)
      else resource.runInAsyncScope(run.start, run, run.startedAt)
    },
    ended: (run, end) => observers.get(run)?.(end),
  }
}

/** Starts the span of a run. */
function traceRun(tracing: JobTracing, run: ActiveRun): ProcessSpan {
  const { id, kind, queue, run: number, worker, row } = run
  return tracing.process({
    id,
    kind,
    ...queueFields(queue),
    run: number,
    worker,
    context: traceContextOf(row.options),
  })
}

/**
 * How the span of a run ends. Only a run that is recorded as failed has an error. A pause, a
 * release at a shutdown, a cancel and a lost lease are not errors of the handler.
 */
function tracedEnd(run: ActiveRun, end: HandlerEnd): TracedEnd {
  if (end.type === 'settled') return { outcome: 'completed', error: null }
  if (end.type !== 'update') return { outcome: 'lost', error: null }
  const { outcome, error } = end.update
  if (outcome !== 'completed' && run.abortReason instanceof CancelledError) {
    return { outcome: 'cancelled', error: null }
  }
  if (outcome === 'stale-recovered') return { outcome: 'lost', error: null }
  return {
    outcome,
    error: error === undefined || outcome === 'released' ? null : documentOf<RecordedError>(error),
  }
}
