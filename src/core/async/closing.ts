import { createSharedController, onAbort } from './signals.ts'
import type { Clock } from '../time/clock.ts'
import { createPendingWork } from './pending-work.ts'
import type { PendingWork } from './pending-work.ts'
import { wait } from './wait.ts'

/**
 * Limits how long a closing client waits for the application's own code: a handler of a batch, an
 * input that is still being read, an asynchronous schema that has not resolved. That code gets the
 * same grace period as runs do when their worker stops. Then it is cut off. Without this, code that
 * closes the client from inside such work would wait for itself.
 */
export interface Closing {
  /** Aborts when the time is up. */
  readonly cutOff: AbortSignal
  start(): void
  /** Resolves when the work has ended or failed, or a second after it was cut off. */
  waitFor(work: Promise<unknown>): Promise<void>
  end(): void
}

/**
 * How long the application's code may continue after a stop was requested, in milliseconds.
 * Kubernetes, ECS and Heroku kill a process 30 seconds after they signal it to stop. The remaining
 * time is for handing jobs back.
 */
export const SHUTDOWN_GRACE_MS = 25_000
/**
 * All workers that are stopping and clients that are closing in this process. A shutdown waits for
 * them.
 */
export const pendingShutdowns: PendingWork = createPendingWork()
// Time for a rollback after the cut-off. Work that only the application can end is left behind.
const ROLLBACK_TIMEOUT_MS = 1_000

export function createClosing(clock: Clock, reason: () => Error): Closing {
  const cut = createSharedController()
  let cancel: (() => void) | undefined
  let onEnd: (() => void) | undefined

  async function waitAfterCutOff(finished: AbortSignal): Promise<void> {
    await new Promise((resolve) => void onAbort([cut.signal, finished], resolve))
    await wait(clock, ROLLBACK_TIMEOUT_MS, finished)
  }

  return {
    cutOff: cut.signal,
    start() {
      if (cancel !== undefined) return
      cancel = clock.after(SHUTDOWN_GRACE_MS, () => cut.abort(reason()))
      void pendingShutdowns.track(new Promise<void>((resolve) => void (onEnd = resolve)))
    },
    async waitFor(work) {
      const finished = new AbortController()
      const ended = Promise.allSettled([work]).then(() => finished.abort())
      await Promise.race([ended, waitAfterCutOff(finished.signal)])
    },
    end() {
      cancel?.()
      onEnd?.()
    },
  }
}

/**
 * Closes parts step by step, and the parts of one step together. If one fails, the others are still
 * closed: an open connection would keep the process alive. Rejects with the first failure at the
 * end.
 */
export async function closeInOrder(
  steps: readonly (() => readonly PromiseLike<unknown>[])[],
): Promise<void> {
  const failures: unknown[] = []
  for (const step of steps) {
    for (const end of await Promise.allSettled(step())) {
      if (end.status === 'rejected') failures.push(end.reason)
    }
  }
  if (failures.length > 0) throw failures[0]
}
