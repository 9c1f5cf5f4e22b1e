import { afterRealTime } from '../core/time/clock.ts'

const MAX_POLL_INTERVAL_MS = 50

/** Resolves after `ms`, also if the clock of a test stands still. */
export function waitRealTime(ms: number): Promise<void> {
  return new Promise((resolve) => void afterRealTime(ms, resolve))
}

/**
 * The delay before another check of the worker's state. The rare callers poll, so that no run has to notify them.
 */
export function pollDelay(checks: number): Promise<void> {
  return waitRealTime(Math.min(MAX_POLL_INTERVAL_MS, checks))
}

/** Resolves like `work`, which must not reject, or with undefined after the timeout. */
export function waitWithTimeout<T>(timeoutMs: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve) => {
    const cancel = afterRealTime(timeoutMs, () => resolve(undefined))
    void work.then(resolve).then(cancel)
  })
}
