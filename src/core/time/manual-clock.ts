import { setImmediate } from 'node:timers'
import type { Clock } from './clock.ts'

/**
 * A clock for tests. It stands still until the test moves it, and then fires the timers that became
 * due, in order. A timer without a delay fires in the next turn of the event loop, as on a real
 * clock.
 */
export interface ManualClock extends Clock {
  /** Moves time forward. Each timer fires at its own time. */
  advance(ms: number): void
  /**
   * Moves time in one step, as a suspension of the process does: timers that became due meanwhile
   * fire late.
   */
  leap(ms: number): void
  /** The number of pending timers. If some are left at the end of a test, a loop is still running. */
  readonly timers: number
}

interface Timer {
  readonly dueAt: number
  readonly callback: () => void
}

export function createManualClock(start: number): ManualClock {
  let now = start
  const timers = new Set<Timer>()

  function soonest(until: number): Timer | undefined {
    let found: Timer | undefined
    for (const timer of timers) {
      if (timer.dueAt <= until && (found === undefined || timer.dueAt < found.dueAt)) found = timer
    }
    return found
  }

  function fire(timer: Timer): void {
    if (timers.delete(timer)) timer.callback()
  }

  return {
    isManual: true,
    now: () => now,
    elapsed: () => now,
    after(ms, callback) {
      const timer: Timer = { dueAt: now + Math.max(0, ms), callback }
      timers.add(timer)
      if (ms <= 0) setImmediate(() => fire(timer))
      return () => timers.delete(timer)
    },
    advance(ms) {
      const until = now + ms
      for (let timer = soonest(until); timer !== undefined; timer = soonest(until)) {
        now = Math.max(now, timer.dueAt)
        fire(timer)
      }
      now = until
    },
    leap(ms) {
      now += ms
      for (let timer = soonest(now); timer !== undefined; timer = soonest(now)) fire(timer)
    },
    get timers() {
      return timers.size
    },
  }
}
