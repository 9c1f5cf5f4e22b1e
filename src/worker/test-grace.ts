import { afterRealTime } from '../core/time/clock.ts'
import type { Dispatcher } from './run/dispatch/dispatcher.ts'

const CHECK_INTERVAL_MS = 500

/**
 * The grace period on the clock of `testMill`, which stands still. It passes in real time, and ends
 * early once every remaining handler has read its signal, because those may wait for the abort.
 */
export function waitForTestGrace(
  dispatcher: Pick<Dispatcher, 'active'>,
  graceMs: number,
  signal: AbortSignal,
): Promise<void> {
  return new Promise((resolve) => {
    let leftMs = graceMs
    let cancel = afterRealTime(CHECK_INTERVAL_MS, check)
    signal.addEventListener('abort', () => cancel())

    function check(): void {
      leftMs -= CHECK_INTERVAL_MS
      const { active } = dispatcher
      const mayAwaitAbort = active.length > 0 && active.every(({ stop }) => stop.isSignalRead)
      if (leftMs <= 0 || mayAwaitAbort) resolve()
      else if (!signal.aborted) cancel = afterRealTime(CHECK_INTERVAL_MS, check)
    }
  })
}
