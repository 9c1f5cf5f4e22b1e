import type { Clock } from '../../core/clock.ts'
import type { ClaimedRow } from './claim-statements.ts'
import { isLastChance } from './last-chance.ts'

/**
 * How many jobs to claim before there are slots for them (the option `ahead`). A claim takes the server
 * about as long for one job as for a hundred. If handlers are fast and each claim only fills the free
 * slots, a worker mostly waits for claims.
 *
 * But other workers cannot run a job that waits here. So the worker claims only as many as will begin
 * within 50 ms, estimated from the runs that have ended and those that are still going on. If handlers are
 * slow, it claims none.
 */
export interface Prefetch {
  /** How many jobs may wait for a slot at the moment. `isFull`: no slot is free. */
  most(isFull?: boolean): number
  /** These jobs were claimed. `truncatedAfter`: see `Claim`. */
  claimed(rows: readonly ClaimedRow[], truncatedAfter?: number): void
  /** A run began at this time. */
  began(at: number): void
  /** A run has ended that began at this time. */
  ended(beganAt: number, now: number): void
}

export interface PrefetchOptions {
  readonly clock: Clock
  readonly concurrency: number
  /** The most that may wait. 0: claim only for free slots. */
  readonly limit: number
}

// In milliseconds. More gains nothing, not even with handlers that do nothing.
const HORIZON = 50
// The payloads of waiting jobs need memory.
const MOST_BYTES = 4 * 1024 * 1024
// The averages are over about so many of the last runs and jobs.
const RUNS_REMEMBERED = 32
const ROWS_REMEMBERED = 200
// In milliseconds. The clock counts whole ones, so the duration of a short run is mostly 0.
const SHORTEST_RUN = 0.02
// A claim ends before a job that one crash would end. With a larger share of those, prefetching gains nothing.
const LAST_CHANCES = 0.05

export function createPrefetch({ clock, concurrency, limit }: PrefetchOptions): Prefetch {
  const duration = new Average(RUNS_REMEMBERED)
  // How many handlers run at once. With handlers that block the event loop it is one, however many slots
  // there are.
  const concurrent = new Average(RUNS_REMEMBERED)
  const bytes = new Average(ROWS_REMEMBERED)
  const lastChances = new Average(ROWS_REMEMBERED)
  const running = { count: 0, sumOfBegins: 0 }
  // A truncated claim has locked rows for nothing. So the next one is smaller, and later ones double.
  let window = limit
  let nextNeedsSlot = false

  /**
   * The expected duration of a run: that of the last runs, or the age of the current ones if they are
   * older.
   */
  function runMs(): number {
    const { count, sumOfBegins } = running
    const age = count === 0 ? 0 : clock.now() - sumOfBegins / count
    return Math.max(duration.value, age, SHORTEST_RUN)
  }

  return {
    most(isFull = false) {
      if (isFull && nextNeedsSlot) return 0
      if (limit === 0 || duration.count < concurrency || lastChances.value > LAST_CHANCES) return 0
      const begun = Math.floor((HORIZON * concurrent.value) / runMs())
      return Math.min(window, begun, Math.floor(MOST_BYTES / Math.max(1, bytes.value)))
    },
    claimed(rows, truncatedAfter) {
      nextNeedsSlot = truncatedAfter !== undefined
      window = Math.min(limit, 2 * (truncatedAfter ?? window + 1))
      for (const row of rows) {
        bytes.add(row.payload?.length ?? row.meanLength ?? 0)
        lastChances.add(isLastChance(row) ? 1 : 0)
      }
    },
    began(at) {
      running.count += 1
      running.sumOfBegins += at
    },
    ended(beganAt, now) {
      concurrent.add(running.count)
      running.count -= 1
      running.sumOfBegins -= beganAt
      duration.add(now - beganAt)
    },
  }
}

/**
 * The mean of the first values, then a moving average. The numbers are members and not variables of a
 * closure, because V8 allocates a new object each time such a variable changes.
 */
class Average {
  value = 0
  count = 0
  readonly #remembered: number

  constructor(remembered: number) {
    this.#remembered = remembered
  }

  add(next: number): void {
    this.count += 1
    this.value += (next - this.value) / Math.min(this.count, this.#remembered)
  }
}
