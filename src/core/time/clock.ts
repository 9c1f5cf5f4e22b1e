import os from 'node:os'
import { performance } from 'node:perf_hooks'
// Imported, not global: tests replace the global timers with fakes that stand still.
import { clearInterval, clearTimeout, setInterval, setTimeout } from 'node:timers'
import { MIN_CLOCK_JUMP_MS, createClockJumps } from './clock-jumps.ts'

/**
 * The time for everything in Millrace. Each client has one clock, which it sets by the clock of the
 * database. So workers agree about leases, even if the clocks of their hosts differ.
 *
 * No other code reads the machine's time, waits or sets a timer. Tests pass a manual clock and move
 * it.
 */
export interface Clock {
  /** A test moves it, so it differs from the database's. */
  readonly isManual?: boolean
  /** It belongs to `testMill`, whose tests do not move it while they wait for a shutdown. */
  readonly isTestKit?: boolean
  /**
   * Milliseconds since the Unix epoch. Goes back only when the server's clock was far ahead and is
   * corrected.
   */
  now(): number
  /**
   * Milliseconds since an arbitrary start, unaffected by changes of the clock. Use it for pauses and
   * ages.
   */
  elapsed(): number
  /** Calls `callback` once, after `ms`. The returned function cancels that. */
  after(ms: number, callback: () => void): () => void
}

/** One reading of the database's clock, in milliseconds. */
export interface ClockSample {
  /** Monotonic time when the client sent the query. */
  readonly sentAt: number
  /** Monotonic time when the response arrived. */
  readonly receivedAt: number
  /** The database's time, since the Unix epoch. */
  readonly databaseTime: number
  /** Identifies the server, until it restarts. */
  readonly server?: string | undefined
}

/**
 * A clock that runs on the machine's monotonic time and is set by samples of the database's clock.
 */
export interface DatabaseClock extends Clock {
  observe(sample: ClockSample): void
  /**
   * Whether the client should take a sample before its next statement. It should if there is none, if
   * the last one is older than a minute, or if the process was suspended. On a slow network, or while
   * a jump of the server's clock is unconfirmed, it takes them every 5 seconds. Inexact first samples
   * are repeated every second, for 20 seconds.
   */
  needsSample(): boolean
  /** Whether `now` may be far off, because a sample is overdue or the machine has slept since the last one. */
  isOutdated(): boolean
  /** That of the last sample. */
  readonly server: string | undefined
  /**
   * Discards the samples, so that the client takes a new one before its next statement. For
   * reconnects.
   */
  invalidate(): void
  /**
   * How often the clock became uncertain: after a suspension, a reconnect or a jump of the server's
   * clock.
   */
  readonly clockJumps: number
  /**
   * How far `now` may be behind the database's clock, in milliseconds: half of the shortest round
   * trip, or all of it on a slow network.
   */
  readonly errorMs: number
  /**
   * How far `now` may be ahead of the database's clock, in milliseconds: half of the shortest round
   * trip, or nothing on a slow network. More if an earlier sample had set the clock further ahead, or
   * if the server's own clock is in doubt.
   */
  readonly aheadMs: number
  monotonic(): number
  /** Stops the timer that detects suspensions. */
  close(): void
}

// setTimeout fires at once if the delay is longer than this.
export const MAX_TIMER_MS: number = 2 ** 31 - 1

/**
 * Where the time comes from. Tests of this clock pass `globalThis`, whose properties they replace.
 */
type Machine = Pick<
  typeof globalThis,
  'Date' | 'performance' | 'setTimeout' | 'clearTimeout' | 'setInterval' | 'clearInterval'
>

const MACHINE: Machine = { Date, performance, setTimeout, clearTimeout, setInterval, clearInterval }

const MAX_SAMPLES = 8
const SAMPLE_INTERVAL_MS = 60_000
const MAX_SAMPLE_AGE_MS = SAMPLE_INTERVAL_MS + 5_000
// A sample may be wrong by half of its round trip, since either way may have taken all of the time.
// If even the best round trip was longer than SLOW_ROUND_TRIP_MS, the clock takes more samples, and
// sooner. Until a better one arrives it assumes the earliest possible time: a clock that was set
// ahead could not go back.
const SLOW_ROUND_TRIP_MS = 500
const MIN_SLOW_SAMPLES = 3
const SLOW_SAMPLE_INTERVAL_MS = 5_000
// A process that is starting reads the response late, so its first samples are often inexact. The clock would be
// wrong by that for a minute, and the worker would start every job that much later.
const INEXACT_ROUND_TRIP_MS = 10
const WARM_UP_MS = 20_000
const WARM_UP_SAMPLE_INTERVAL_MS = 1_000
const JUMP_SAMPLE_INTERVAL_MS = 5_000
const SUSPENSION_THRESHOLD_MS = 200
const TICK_MS = 1_000

// Read when the package is loaded. Later, the same misconfiguration that changes the server's clock
// may also change the machine's, and tests replace it.
const ORIGIN = Date.now() - performance.now()
const SLEPT_AT_ORIGIN = slept()

/** What the clock of this machine shows, for comparing it with the server's. */
export function machineTime(): number {
  return Date.now()
}

export function createDatabaseClock(
  origin: number = ORIGIN + Math.max(0, slept() - SLEPT_AT_ORIGIN),
  machine: Machine = MACHINE,
): DatabaseClock {
  const samples: ClockSample[] = []
  const clockJumps = createClockJumps({ origin, slept })
  let isSet = false
  let offset = machine.Date.now() - machine.performance.now()
  let latest = 0
  let jumpCount = 0
  let trusted = false
  let sampledAt = 0
  let sampledWallOffset = Number.NEGATIVE_INFINITY
  let server: string | undefined
  let firstSampledAt: number | undefined
  // Computed once a sample, because every run that starts reads them.
  let errorBounds = NO_ERROR_BOUNDS
  let wallOffset = machine.Date.now() - machine.performance.now()
  let tickedAt = machine.performance.now()

  // Detects suspensions. After a stop of the process (SIGSTOP, a paused virtual machine) the tick is
  // late. After a suspension of the machine, wall time has moved on and monotonic time has not.
  const tick = machine
    .setInterval(() => {
      if (wasSuspended()) invalidate()
      tickedAt = machine.performance.now()
    }, TICK_MS)
    .unref()

  function hasSleptSince(earlierWallOffset: number): boolean {
    const moved = machine.Date.now() - machine.performance.now() - earlierWallOffset
    return Math.abs(moved) > SUSPENSION_THRESHOLD_MS
  }

  function wasSuspended(): boolean {
    const isLate = machine.performance.now() - tickedAt > TICK_MS + SUSPENSION_THRESHOLD_MS
    return isLate || hasSleptSince(wallOffset)
  }

  function invalidate(): void {
    if (trusted) jumpCount += 1
    trusted = false
    samples.length = 0
    firstSampledAt = undefined
    errorBounds = NO_ERROR_BOUNDS
    wallOffset = machine.Date.now() - machine.performance.now()
    tickedAt = machine.performance.now()
  }

  /**
   * Resets the clock after a jump of the server's clock. `now` may go back here: waiting until the
   * time is right would take as long as the clock was wrong by.
   */
  function jumpTo(databaseOffset: number): void {
    if (isSet) invalidate()
    trusted = true
    if (!isSet || databaseOffset < offset) latest = 0
    isSet = true
  }

  return {
    now() {
      latest = Math.max(latest, Math.floor(machine.performance.now() + offset))
      return latest
    },
    after(ms, callback) {
      const timer = machine.setTimeout(callback, Math.min(Math.max(0, Math.ceil(ms)), MAX_TIMER_MS))
      return () => machine.clearTimeout(timer)
    },
    elapsed: () => machine.performance.now(),
    observe(sample) {
      trusted = true
      sampledAt = sample.receivedAt
      sampledWallOffset = machine.Date.now() - machine.performance.now()
      server = sample.server
      firstSampledAt ??= sampledAt
      const databaseOffset = isSet ? nearest(offset, sample) : offsetOf(sample)
      if (!clockJumps.shouldFollow(databaseOffset, sample.receivedAt)) return
      if (!isSet || Math.abs(databaseOffset - offset) > MIN_CLOCK_JUMP_MS) jumpTo(databaseOffset)
      samples.push(sample)
      if (samples.length > MAX_SAMPLES) samples.shift()
      const best = bestSample(samples)
      offset = isSlow(best) ? best.databaseTime - best.receivedAt : offsetOf(best)
      errorBounds = errorBoundsOf(best)
    },
    needsSample() {
      if (trusted && wasSuspended()) invalidate()
      if (!trusted) return true
      const age = machine.performance.now() - sampledAt
      if (clockJumps.isPending) return age > JUMP_SAMPLE_INTERVAL_MS
      const best = bestSample(samples)
      if (isSlow(best)) return samples.length < MIN_SLOW_SAMPLES || age > SLOW_SAMPLE_INTERVAL_MS
      const isStarting = machine.performance.now() - (firstSampledAt ?? sampledAt) < WARM_UP_MS
      return (
        age >
        (isStarting && roundTrip(best) > INEXACT_ROUND_TRIP_MS
          ? WARM_UP_SAMPLE_INTERVAL_MS
          : SAMPLE_INTERVAL_MS)
      )
    },
    isOutdated: () =>
      machine.performance.now() - sampledAt > MAX_SAMPLE_AGE_MS || hasSleptSince(sampledWallOffset),
    get server() {
      return server
    },
    invalidate,
    // Other timers may fire before the tick after a suspension, and read this. So it checks for
    // itself.
    get clockJumps() {
      if (trusted && wasSuspended()) invalidate()
      return jumpCount
    },
    get errorMs() {
      return errorBounds.behind
    },
    get aheadMs() {
      return (
        errorBounds.ahead +
        clockJumps.lead +
        Math.max(0, latest - (machine.performance.now() + offset))
      )
    },
    monotonic: () => machine.performance.now(),
    close: () => machine.clearInterval(tick),
  }
}

/** How long the machine has slept. Its uptime includes sleep, monotonic time does not. */
function slept(): number {
  try {
    return os.uptime() * 1_000 - performance.now()
  } catch {
    // A sandbox may deny the uptime. It only confirms a jump of the clock sooner.
    return 0
  }
}

/** The most exact sample, which is the one with the shortest round trip (Cristian's algorithm). */
export function bestSample(samples: readonly ClockSample[]): ClockSample {
  return samples.reduce((best, sample) => (roundTrip(sample) < roundTrip(best) ? sample : best))
}

/**
 * The offset from monotonic time to the database's time, assuming that the database read its clock
 * half way through the round trip.
 */
export function offsetOf(sample: ClockSample): number {
  return sample.databaseTime - (sample.sentAt + sample.receivedAt) / 2
}

/**
 * The offset closest to the current one that the sample allows. So a slow response is not mistaken
 * for a jump of the clock.
 */
function nearest(offset: number, sample: ClockSample): number {
  const { databaseTime, receivedAt, sentAt } = sample
  return Math.min(Math.max(offset, databaseTime - receivedAt), databaseTime - sentAt)
}

/** How far a clock that was set by a sample may be behind the database's clock, and ahead of it. */
interface ErrorBounds {
  readonly behind: number
  readonly ahead: number
}

const NO_ERROR_BOUNDS: ErrorBounds = { behind: 0, ahead: 0 }

function errorBoundsOf(best: ClockSample): ErrorBounds {
  const took = roundTrip(best)
  return isSlow(best) ? { behind: took, ahead: 0 } : { behind: took / 2, ahead: took / 2 }
}

function isSlow(sample: ClockSample): boolean {
  return roundTrip(sample) > SLOW_ROUND_TRIP_MS
}

function roundTrip(sample: ClockSample): number {
  return sample.receivedAt - sample.sentAt
}

/**
 * Like `Clock.after`, but by the machine's time, also where a test holds the clock still. Used for
 * the time that application code is given to continue.
 */
export function afterRealTime(ms: number, callback: () => void): () => void {
  const timer = setTimeout(callback, ms)
  return () => clearTimeout(timer)
}
