import type { Clock } from '../../../core/time/clock.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { Claim } from '../claimer-types.ts'
import { isLastChance } from './last-chance.ts'

/**
 * How many jobs to claim before there are slots for them (the option `ahead`). A claim takes the server
 * about as long for one job as for a hundred. If handlers are fast and each claim only fills the free
 * slots, a worker mostly waits for claims.
 *
 * But other workers cannot run a job that waits here. So the worker claims only as many as will
 * start within 50 ms, or within a few round trips if the server is far away. If handlers are slow,
 * it claims none.
 */
export interface Prefetch {
  /**
   * How many jobs may wait for a slot at the moment. `isFull`: no slot is free. `rate`: of a kind or queue with a
   * cap or a share; by default of the worker.
   */
  maxWaiting(isFull?: boolean, rate?: Pick<RunRate, 'endsWithin'>): number
  /** These jobs were claimed. `truncatedAfter`: see `Claim`. */
  onClaimed(rows: readonly ClaimedRow[], truncatedAfter?: number): void
  /** A claim took this long. */
  onClaimDuration(ms: number, claim?: Claim): void
  readonly rate: RunRate
}

export interface PrefetchOptions {
  readonly clock: Clock
  readonly concurrency: number
  /** The maximum number of waiting jobs. 0: claim only for free slots. */
  readonly limit: number
}

// A longer horizon gains nothing on a nearby server, not even with handlers that do nothing.
const MIN_HORIZON_MS = 50
const MAX_HORIZON_MS = 250
// The next claim is sent when half of the jobs are left, and short runs may use those up in a burst.
const ROUND_TRIPS = 8
// Beyond this, the lock of a queue bounds the number of claims. A worker then uses up its jobs first, which makes its
// claims twice as large.
const CONTENDED_CLAIM_MS = 100
// The payloads of waiting jobs need memory.
const MAX_WAITING_BYTES = 4 * 1024 * 1024
// The averages cover roughly this many recent jobs.
const AVERAGE_WINDOW = 200
// A claim ends before a job that one crash would end. With a larger share of those, prefetching gains nothing.
const MAX_LAST_CHANCE_SHARE = 0.05

export function createPrefetch(
  { clock, concurrency, limit }: PrefetchOptions,
  workerRate: RunRate = new RunRate(concurrency),
): Prefetch {
  const bytes = new Average(AVERAGE_WINDOW)
  const lastChances = new Average(AVERAGE_WINDOW)
  // A truncated claim has locked rows for nothing. So the next one is smaller, and later ones double.
  let window = limit
  let nextNeedsSlot = false
  let roundTripMs = 0
  let limitedClaimMs = 0
  let isContended = false

  return {
    rate: workerRate,
    maxWaiting(isFull = false, rate = workerRate) {
      if (isFull && (nextNeedsSlot || isContended)) return 0
      if (limit === 0 || lastChances.value > MAX_LAST_CHANCE_SHARE) return 0
      const claimMs = Math.max(roundTripMs, limitedClaimMs)
      const horizon = Math.min(MAX_HORIZON_MS, Math.max(MIN_HORIZON_MS, ROUND_TRIPS * claimMs))
      const maxByMemory = Math.floor(MAX_WAITING_BYTES / Math.max(1, bytes.value))
      return Math.min(window, rate.endsWithin(horizon, clock.now()), maxByMemory)
    },
    onClaimed(rows, truncatedAfter) {
      nextNeedsSlot = truncatedAfter !== undefined
      window = Math.min(limit, 2 * (truncatedAfter ?? window + 1))
      for (const row of rows) {
        bytes.add(row.payload?.length ?? row.meanLength ?? 0)
        lastChances.add(isLastChance(row) ? 1 : 0)
      }
    },
    onClaimDuration(ms, claim) {
      // It rises slowly, because one long claim may only mean that the machine was busy.
      roundTripMs = Math.min(ms, roundTripMs + 2)
      if (claim === undefined || claim.jobs.length === 0) return
      // Workers that wait for the lock of a queue make too few claims for a slow rise.
      limitedClaimMs = claim.isLimited === true ? ms : 0
      // The server's measurement is wrong if its clock was set meanwhile.
      isContended = Math.min(ms, claim.serverMs ?? 0) > CONTENDED_CLAIM_MS
    },
  }
}

// The averages cover roughly this many recent runs.
export const RUN_WINDOW = 64
// The clock counts whole milliseconds, so the duration of a short run is mostly 0.
const MIN_RUN_MS = 0.02

/**
 * How often runs end in a number of slots. It measures the time between two ends, not the duration
 * of runs: a few long runs then say nothing about the short ones that run concurrently.
 */
export class RunRate {
  #slots = 0
  #interval = new Average(RUN_WINDOW)
  // How many handlers run at once. With handlers that block the event loop it is one, however many slots there are.
  readonly #concurrent = new Average(RUN_WINDOW)
  #running = 0
  // The last end, or the start of a run when none was running.
  #since = 0

  constructor(slots: number) {
    this.resize(slots)
  }

  /** What was measured with another number of slots says nothing. */
  resize(slots: number): void {
    this.#slots = slots
    this.#interval = new Average(Math.max(RUN_WINDOW, 4 * slots))
  }

  get running(): number {
    return this.#running
  }

  started(now: number): void {
    if (this.#running === 0) this.#since = now
    this.#running += 1
  }

  ended(now: number): void {
    this.#concurrent.add(this.#running)
    this.#interval.add(Math.max(0, now - this.#since))
    this.#running -= 1
    this.#since = now
  }

  /** How many runs will end within `ms`. 0 until as many have ended as there are slots. */
  endsWithin(ms: number, now: number): number {
    if (this.#interval.count < this.#slots) return 0
    // If no run has ended for a while, all current ones are longer than the earlier ones.
    const silence = this.#running === 0 ? 0 : now - this.#since
    const interval = Math.max(silence, MIN_RUN_MS) / this.#concurrent.value
    return Math.floor(ms / Math.max(this.#interval.value, interval))
  }
}

/**
 * The mean of the first values, then a moving average. The numbers are fields and not variables of
 * a closure, because V8 allocates a new object each time such a variable changes.
 */
export class Average {
  value = 0
  count = 0
  readonly #windowSize: number

  constructor(windowSize: number) {
    this.#windowSize = windowSize
  }

  add(next: number): void {
    this.count += 1
    this.value += (next - this.value) / Math.min(this.count, this.#windowSize)
  }
}
