import { AsyncResource } from 'node:async_hooks'
import { runChannel } from '../../core/contracts/telemetry.ts'
import type { Origin } from '../../core/contracts/telemetry.ts'
import type { JobTracing } from '../../core/contracts/tracing.ts'
import type { ActiveRun } from './active-run.ts'
import type { HandlerEnd } from './run-internals.ts'
import { tracedEnd, traceRun } from './traced-run.ts'
import { queueFields } from '../../core/stored-queue.ts'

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
      const resource = new AsyncResource('millrace.run')
      if (tracing !== undefined) resource.runInAsyncScope(startTraced, undefined, run, isObserved)
      else if (isObserved) resource.runInAsyncScope(startObserved, undefined, run)
      else resource.runInAsyncScope(run.start, run, run.startedAt)
    },
    ended: (run, end) => observers.get(run)?.(end),
  }
}
