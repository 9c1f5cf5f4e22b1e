import type { Clock } from './clock.ts'

// Clients that start together would run their periodic work at the same moments. So each member of a fleet has a
// phase, and ends its first long interval after that fraction of it. Pauses of about half a minute or a minute always end
// at that phase. So members spread again after a reconnect has woken them all, and the statements of one member follow
// each other, which takes less CPU time than waking for each.

const numbers = new WeakMap<Clock, number>()
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2
const MIN_INTERVAL_MS = 5_000
const MINUTE_MS = 60_000
const ALIGNED_INTERVALS_MS = [MINUTE_MS / 2, MINUTE_MS]
// A loop may subtract the duration of its work.
const MAX_WORK_MS = 2_000
// A timer may fire slightly early.
const TOLERANCE_MS = 50

/** The same clock, for the client with this number. Any count of consecutive numbers is spread evenly. */
export function withPhase(clock: Clock, number: number): Clock {
  const phased: Clock = { now: clock.now, elapsed: clock.elapsed, after: clock.after }
  numbers.set(phased, number)
  return phased
}

/** A clock with the same timers and phase, and another time. */
export function withTime(clock: Clock, now: () => number): Clock {
  const changed: Clock = { now, elapsed: clock.elapsed, after: clock.after }
  const number = numbers.get(clock)
  if (number !== undefined) numbers.set(changed, number)
  return changed
}

/** The number from `withPhase`, or 0 outside a fleet. */
export function memberNumberOf(clock: Clock): number {
  return numbers.get(clock) ?? 0
}

/** Returns a function that turns the pauses of one loop into those to sleep. It never lengthens one. */
export function createPhaseShift(clock: Clock): (pauseMs: number) => number {
  const number = numbers.get(clock)
  const phase = number === undefined ? undefined : 1 - ((number * GOLDEN_RATIO) % 1)
  let wakeAt: number | undefined
  return (pauseMs) => {
    if (phase === undefined || pauseMs < MIN_INTERVAL_MS) return pauseMs
    const intervalMs = ALIGNED_INTERVALS_MS.find(
      (ms) => pauseMs <= ms && pauseMs > ms - MAX_WORK_MS,
    )
    if (intervalMs !== undefined) {
      const now = clock.elapsed()
      wakeAt = now
      const offset = phase * MINUTE_MS
      const next = offset + Math.ceil((now + TOLERANCE_MS - offset) / intervalMs) * intervalMs
      return Math.min(pauseMs, next - now)
    }
    wakeAt ??= clock.elapsed() + phase * pauseMs
    const remainingMs = wakeAt - clock.elapsed()
    return remainingMs > TOLERANCE_MS ? Math.min(pauseMs, remainingMs) : pauseMs
  }
}
