import type { Clock } from '../../../core/time/clock.ts'
import { Average } from './average.ts'
import type { ClaimedRow } from '../send/claim-statements.ts'
import { isLastChance } from './last-chance.ts'
import { RunRate } from './run-rate.ts'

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
   * limit; by default of the worker.
   */
  maxWaiting(isFull?: boolean, rate?: RunRate): number
  /** These jobs were claimed. `truncatedAfter`: see `Claim`. */
  onClaimed(rows: readonly ClaimedRow[], truncatedAfter?: number): void
  /** A claim took this long. */
  onClaimDuration(ms: number): void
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
// The payloads of waiting jobs need memory.
const MAX_WAITING_BYTES = 4 * 1024 * 1024
// The averages cover roughly this many recent jobs.
const AVERAGE_WINDOW = 200
// A claim ends before a job that one crash would end. With a larger share of those, prefetching gains nothing.
const MAX_LAST_CHANCE_SHARE = 0.05

export function createPrefetch({ clock, concurrency, limit }: PrefetchOptions): Prefetch {
  const workerRate = new RunRate(concurrency)
  const bytes = new Average(AVERAGE_WINDOW)
  const lastChances = new Average(AVERAGE_WINDOW)
  // A truncated claim has locked rows for nothing. So the next one is smaller, and later ones double.
  let window = limit
  let nextNeedsSlot = false
  let roundTripMs = 0

  return {
    rate: workerRate,
    maxWaiting(isFull = false, rate = workerRate) {
      if ((isFull && nextNeedsSlot) || limit === 0 || lastChances.value > MAX_LAST_CHANCE_SHARE)
        return 0
      const horizon = Math.min(MAX_HORIZON_MS, Math.max(MIN_HORIZON_MS, ROUND_TRIPS * roundTripMs))
      const expectedStarts = rate.endsWithin(horizon, clock.now())
      return Math.min(
        window,
        expectedStarts,
        Math.floor(MAX_WAITING_BYTES / Math.max(1, bytes.value)),
      )
    },
    onClaimed(rows, truncatedAfter) {
      nextNeedsSlot = truncatedAfter !== undefined
      window = Math.min(limit, 2 * (truncatedAfter ?? window + 1))
      for (const row of rows) {
        bytes.add(row.payload?.length ?? row.meanLength ?? 0)
        lastChances.add(isLastChance(row) ? 1 : 0)
      }
    },
    // It rises slowly, because one long claim may only mean that the machine was busy.
    onClaimDuration(ms) {
      roundTripMs = Math.min(ms, roundTripMs + 2)
    },
  }
}
