import type { Clock } from '../../../core/time/clock.ts'
import type { Warn } from '../../../core/warn.ts'
import type { ScanResult } from './queue-finder.ts'

/** Paces the scans for jobs that no notification has announced, so that they use a small share of the server's time. */
export interface Rescans {
  /** Returns whether the scan has found jobs. `isSearch`: it goes through all queues and groups. */
  run(scan: () => Promise<ScanResult>, isSearch: boolean): Promise<boolean>
  /** Notifications may have been missed, so the next rescan need not wait. */
  request(): void
  /** Skips a rescan that is nearly due, if a recent one cost little. If it returns true, the caller must read from the start. */
  trySkip(): boolean
  /**
   * Milliseconds until the next rescan is allowed. The pause is at least a second, and 20 times as long as the server
   * works on one, or 100 times if notifications arrive.
   */
  readonly untilNext: number
  /** A recent one has met few dead index entries. */
  readonly areFast: boolean
  /** They take so long that one more would cost more than it gains. */
  readonly areSlow: boolean
}

const INTERVAL_MS = 1_000
// The delay after a rescan, as a multiple of its duration. If notifications arrive, most jobs that
// were committed late are known already, and a rescan finds only those without a notification.
const DELAY_FACTOR = { listening: 100, polling: 20 }
const MAX_DELAY_MS = 20_000
// The shortest of the last few durations counts. A longer one may only mean that the machine was busy.
const MAX_DURATIONS = 3
const FAST_MS = 10
const SLOW_MS = 1_000
const SKIP = { maxDurationMs: 3, forMs: 10_000 }
// A busy machine or a short loss of notifications is no reason to warn, so several searches in a row must be slow.
const WARNING = { minDelayMs: 2_000, searches: 3 }

export function createRescans(clock: Clock, isListening: () => boolean, warnOnce?: Warn): Rescans {
  let nextAt = Number.NEGATIVE_INFINITY
  /** How long the server worked on the last rescans, in milliseconds. */
  let durations: readonly number[] = []
  let isRequested = false
  let maySkipUntil = Number.NEGATIVE_INFINITY
  let slowSearches = 0

  function warnIfSlow(delayMs: number, found: boolean): void {
    slowSearches = delayMs >= WARNING.minDelayMs && !isListening() ? slowSearches + 1 : 0
    if (!found || slowSearches < WARNING.searches) return
    warnOnce?.(
      `this worker gets no notifications, and its search through the queues and groups is so slow that it polls them only every ${Math.round(delayMs / 1_000)} seconds. Retries, resumed workflows and some new jobs can start that late.`,
      { code: 'slow-polling' },
      'search',
    )
  }

  function delayAfter(isSearch: boolean, expectedMs = Number.POSITIVE_INFINITY): number {
    // A search through all queues is slow, so its first duration counts already.
    if (durations.length < MAX_DURATIONS && !isSearch) return INTERVAL_MS
    const factor = isListening() ? DELAY_FACTOR.listening : DELAY_FACTOR.polling
    return Math.max(
      INTERVAL_MS,
      Math.min(factor * Math.min(expectedMs, ...durations), MAX_DELAY_MS),
    )
  }

  return {
    async run(scan, isSearch) {
      const startedAt = clock.elapsed()
      // No second rescan may start meanwhile.
      nextAt = Number.POSITIVE_INFINITY
      isRequested = false
      let delayMs = INTERVAL_MS
      try {
        const { found, serverMs, expectedMs } = await scan()
        // The server's measurement is wrong if its clock was set meanwhile.
        const durationMs = Math.min(clock.elapsed() - startedAt, serverMs)
        durations = [durationMs, ...durations].slice(0, MAX_DURATIONS)
        delayMs = delayAfter(isSearch, expectedMs)
        if (isSearch) warnIfSlow(delayMs, found)
        maySkipUntil = startedAt + (durationMs <= SKIP.maxDurationMs ? SKIP.forMs : 0)
        return found
      } finally {
        nextAt = isRequested ? Number.NEGATIVE_INFINITY : clock.elapsed() + delayMs
      }
    },
    request() {
      isRequested = true
      if (nextAt !== Number.POSITIVE_INFINITY) nextAt = Number.NEGATIVE_INFINITY
    },
    trySkip() {
      const now = clock.elapsed()
      if (isRequested || now >= maySkipUntil || nextAt - now > INTERVAL_MS / 2) return false
      nextAt = now + INTERVAL_MS
      return true
    },
    get untilNext() {
      return Math.max(0, nextAt - clock.elapsed())
    },
    get areSlow() {
      return durations.length > 0 && Math.min(...durations) > SLOW_MS
    },
    get areFast() {
      return Math.min(...durations) <= FAST_MS
    },
  }
}
