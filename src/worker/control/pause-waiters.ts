import { currentRuns } from '../../core/run-scope.ts'
import type { RunScope } from '../../core/run-scope.ts'
import type { Clock } from '../../core/time/clock.ts'
import type { Warn } from '../../core/warn.ts'
import type { ActiveRun } from '../run/execution/active-run.ts'
import { pollDelay } from '../real-time.ts'

/** The calls of `pause()` that wait for runs to end. */
export interface PauseWaiters {
  /** Resolves when no run is left. For a run that awaits it: when all that are left do so. */
  wait(): Promise<void>
  /** Ends all waits. */
  release(): void
}

export interface PauseWaitersOptions {
  readonly active: () => readonly ActiveRun[]
  /** Whether the database knows of the pause, and has no other leases of this worker than those of active runs. */
  readonly isWritten: () => boolean
}

interface Waiter {
  /** They may have ended, or belong to another worker. */
  readonly runs: readonly RunScope[]
  readonly resolve: () => void
}

const WARN_DELAY_MS = 60_000
// Such a run looks like one that is still working, so the wait cannot end.
const LONG_WAIT =
  'a handler has awaited worker.pause() for a minute. Through a shared async wrapper, or a callback queue that loses the async context, a run waits for itself.'

export function createPauseWaiters(
  { active, isWritten }: PauseWaitersOptions,
  { clock, warn }: { readonly clock: Clock; readonly warn: Warn },
): PauseWaiters {
  const waiters = new Set<Waiter>()
  let isPolling = false

  function release(released: Iterable<Waiter> = waiters): void {
    for (const waiter of released) {
      waiters.delete(waiter)
      waiter.resolve()
    }
  }

  function check(): void {
    // One caller stands for all runs of its batch.
    const calls = new Map(active().map((run) => [run.scope, run.batchCall ?? run]))
    if (calls.size === 0) return release()
    const callsOf = ({ runs }: Waiter): object[] => runs.flatMap((run) => calls.get(run) ?? [])
    const inRuns = [...waiters].filter((waiter) => callsOf(waiter).length > 0)
    // Together, or each would wait for the end of those that were released before it.
    if (new Set(inRuns.flatMap(callsOf)).size === new Set(calls.values()).size) release(inRuns)
  }

  async function poll(): Promise<void> {
    isPolling = true
    const warnAt = clock.elapsed() + WARN_DELAY_MS
    for (let checks = 0; waiters.size > 0; checks += 1) {
      await pollDelay(checks)
      if (isWritten()) check()
      if (clock.elapsed() >= warnAt) for (const { runs } of waiters) warnOfLongWait(runs[0], warn)
    }
    isPolling = false
  }

  return {
    wait() {
      let call!: Waiter
      const paused = new PausePromise((resolve) => waiters.add((call = { runs: [], resolve })))
      paused.onAwaited = (resolve) => {
        if (waiters.has(call)) waiters.add({ runs: currentRuns(), resolve })
        else resolve()
      }
      if (!isPolling) void poll()
      return paused
    },
    release: () => release(),
  }
}

/** Resolves separately for each `await`, because the code that awaits a pause may not be the code that requested it. */
class PausePromise extends Promise<void> {
  static override readonly [Symbol.species] = Promise
  onAwaited!: (resolve: () => void) => void

  // oxlint-disable-next-line unicorn/no-thenable -- it is a promise
  override then<A = void, B = never>(
    onFulfilled?: ((value: void) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    return new Promise<void>(this.onAwaited).then(onFulfilled, onRejected)
  }

  /** It never rejects, and `void worker.pause().catch(log)` does not wait. */
  override catch(): Promise<void> {
    return this
  }
}

function warnOfLongWait(run: RunScope | undefined, warn: Warn): void {
  const code = 'pause-waits-for-itself'
  if (run?.handled !== undefined) warn(LONG_WAIT, { code, kind: run.handled.kind.name })
}
