import type { Clock } from '../core/time/clock.ts'
import { Refusal, refusalOf } from './refusal.ts'

/** A database query whose result is cached and shared by all callers. */
export interface Shared<T> {
  /** Returns the latest result. Rejects if the last read failed, or if it takes longer than 5 s. */
  get(): Promise<T>
  /** Marks the result as stale after a manual change, unless the query is expensive. */
  expire(): void
  /** Whether the result is so old that it is unlikely to be requested again. */
  readonly isForgotten: boolean
}

export interface SharedOptions<Raw, T> {
  readonly clock: Clock
  /** The minimum time between two reads. */
  readonly least: number
  readonly read: () => Promise<Raw>
  /** Builds the cached value, once per read. `ttlMs` is the time until the next read may start. */
  readonly finish: (raw: Raw, refresh: number) => T
}

export const LEAST = 2_000
const MOST = 60_000
const SHARE = 20
const FIRST = 5_000
/** The TTL of a read that took half a second. */
const CHEAP = 10_000
/** After this time waiting callers get an error. The read continues, and its result is cached. */
const PATIENCE = 5_000

/**
 * Reads at most once per TTL. The TTL is 20 times the duration of the last read, between `minTtlMs` and 60
 * s, so the query uses at most 5 % of one connection, however many callers there are. Concurrent calls
 * share one read. After a failure the TTL doubles, and all callers get the same error until it expires.
 */
export function createShared<Raw, T>(options: SharedOptions<Raw, T>): Shared<T> {
  const { clock, least, read, finish } = options
  let refresh = 0
  let readAgainAt = 0
  let isReading = false
  let last: Promise<T> | undefined

  async function readAnew(): Promise<T> {
    const begin = clock.elapsed()
    try {
      const raw = await read()
      // One read may be slow while the next is not: the first one loads the tables, and one during an
      // outage waits for the connection. So the TTL grows gradually.
      const queryMs = clock.elapsed() - begin
      const most = Math.min(Math.max(FIRST, 4 * refresh), MOST)
      refresh = Math.min(Math.max(least, SHARE * queryMs), most)
      return finish(raw, refresh)
    } catch (error) {
      const isOutage = (refusalOf(error)?.status ?? 500) >= 500
      refresh = isOutage ? Math.min(Math.max(LEAST, 2 * refresh), MOST) : least
      throw error
    } finally {
      readAgainAt = clock.elapsed() + refresh
      isReading = false
    }
  }

  return {
    get() {
      if (last === undefined || (!isReading && clock.elapsed() >= readAgainAt)) {
        isReading = true
        last = readAnew()
        // Waiting callers get the error, but there may be none left.
        last.catch(() => undefined)
      }
      return patiently(last, clock)
    },
    expire() {
      if (refresh <= CHEAP) readAgainAt = 0
    },
    get isForgotten() {
      return !isReading && clock.elapsed() > readAgainAt + MOST
    },
  }
}

function patiently<T>(answer: Promise<T>, clock: Clock): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = clock.after(PATIENCE, () => reject(new Refusal(503, 'DATABASE', SLOW)))
    answer.then(resolve, reject).finally(stop)
  })
}

const SLOW = `The database has not responded for ${PATIENCE / 1_000} s. The query is still running; try again later.`
