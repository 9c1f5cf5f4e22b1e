import { inScope, RunScope } from '../../../core/run-scope.ts'
import { afterRealTime } from '../../../core/time/clock.ts'
import type { RunInternals } from './internals.ts'

// The outcome of the run is written only afterwards, and a shutdown has little time left.
const TIMEOUT_MS = { normal: 10_000, stopping: 1_000 }

/** Calls the functions of `run.defer`, the last one first. Their errors are logged. Never rejects. */
export function callDeferred(run: RunInternals, deferred: (() => unknown)[]): Promise<void> {
  const warn = (problem: unknown): void =>
    run.services.onDeferFailure(run.handled.kind.name, problem)
  const timeoutMs = run.stop.reason === undefined ? TIMEOUT_MS.normal : TIMEOUT_MS.stopping
  async function callAll(): Promise<void> {
    for (let next = deferred.pop(); next !== undefined; next = deferred.pop()) {
      try {
        await next()
      } catch (error) {
        warn(error)
      }
    }
  }
  return new Promise((resolve) => {
    const cancel = afterRealTime(timeoutMs, () => {
      warn(`it has not returned after ${timeoutMs} ms, so the run ends without it`)
      resolve()
    })
    // A scope of its own, because cleanup may take locks however the handler has ended.
    void inScope(new RunScope(run.id, [run.scope]), callAll)
      .then(cancel)
      .then(resolve)
  })
}
