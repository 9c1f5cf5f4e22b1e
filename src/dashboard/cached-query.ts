import type { Clock } from '../core/time/clock.ts'
import { HttpError, toHttpError } from './http-error.ts'

/** A database query whose result is cached and shared by all callers. */
export interface CachedQuery<T> {
  /** Returns the latest result. Rejects if the last read failed, or if it takes longer than 5 s. */
  get(): Promise<T>
  /** The result of the last read that succeeded, however old it is. */
  peek(): { readonly value: T; readonly readAt: number } | undefined
  /** When the read of the latest result started, in epoch milliseconds. */
  readonly readAt: number
  /** Discards the result after a manual change, also that of a read in flight. */
  expire(): void
  /** Whether the result is so old that it is unlikely to be requested again. */
  readonly isEvictable: boolean
}

export interface CachedQueryOptions<Raw, T> {
  readonly clock: Clock
  /** The minimum time between two reads. */
  readonly minTtlMs: number
  readonly read: () => Promise<Raw>
  /** Builds the cached value, once per read. `ttlMs` is the time until the next read may start. */
  readonly finish: (raw: Raw, ttlMs: number) => T
}

export const DEFAULT_MIN_TTL_MS = 2_000
const MAX_TTL_MS = 60_000
const TTL_FACTOR = 20
const INITIAL_MAX_TTL_MS = 5_000
/** After this time waiting callers get an error. The read continues, and its result is cached. */
const QUERY_TIMEOUT_MS = 5_000
const FALLBACK_TIMEOUT_MS = 2_000

/**
 * Reads at most once per TTL. The TTL is 20 times the duration of the last read, between `minTtlMs` and
 * 60 s, so the query uses at most 5 % of one connection, however many callers there are. Concurrent calls
 * share one read. After a failure the TTL doubles, and all callers get the same error until it expires.
 * `expire` ends the TTL early, but there is never more than one read at a time.
 */
export function createCachedQuery<Raw, T>(options: CachedQueryOptions<Raw, T>): CachedQuery<T> {
  const { clock, minTtlMs, read, finish } = options
  let ttlMs = 0
  let expiresAt = 0
  let readAt = 0
  let isReading = false
  let isOutdated = false
  let last: Promise<T> | undefined
  let known: ReturnType<CachedQuery<T>['peek']>

  async function latest(): Promise<T> {
    // The read in flight may have missed the change.
    if (isReading && isOutdated) await last?.catch(() => undefined)
    if (last === undefined || (!isReading && (isOutdated || clock.elapsed() >= expiresAt)))
      last = reload()
    return last
  }

  async function reload(): Promise<T> {
    isReading = true
    isOutdated = false
    const startedAt = clock.elapsed()
    const now = clock.now()
    try {
      const raw = await read()
      readAt = now
      // One read may be slow while the next is not: the first one loads the tables, and one during an
      // outage waits for the connection. So the TTL grows gradually.
      const queryMs = clock.elapsed() - startedAt
      const maxTtlMs = Math.min(Math.max(INITIAL_MAX_TTL_MS, 4 * ttlMs), MAX_TTL_MS)
      ttlMs = Math.min(Math.max(minTtlMs, TTL_FACTOR * queryMs), maxTtlMs)
      known = { value: finish(raw, ttlMs), readAt }
      return known.value
    } catch (error) {
      const isOutage = (toHttpError(error)?.status ?? 500) >= 500
      ttlMs = isOutage ? Math.min(Math.max(DEFAULT_MIN_TTL_MS, 2 * ttlMs), MAX_TTL_MS) : minTtlMs
      throw error
    } finally {
      expiresAt = clock.elapsed() + ttlMs
      isReading = false
    }
  }

  return {
    get: () => withTimeout(latest(), clock),
    peek: () => known,
    expire() {
      isOutdated = true
    },
    get readAt() {
      return readAt
    },
    get isEvictable() {
      return !isReading && clock.elapsed() > expiresAt + MAX_TTL_MS
    },
  }
}

/** Like `get`, but returns the last result if the read fails or is slow, and before the caller's own query times out. */
export async function getOrLast<T>(
  query: CachedQuery<T>,
  clock: Clock,
): Promise<{ readonly value: T; readonly staleSince?: number }> {
  const known = query.peek()
  if (known === undefined) return { value: await query.get() }
  try {
    return { value: await withTimeout(query.get(), clock, FALLBACK_TIMEOUT_MS) }
  } catch (error) {
    if (toHttpError(error)?.code !== 'DATABASE') throw error
    return { value: known.value, staleSince: known.readAt }
  }
}

export function withTimeout<T>(
  result: Promise<T>,
  clock: Clock,
  timeoutMs: number = QUERY_TIMEOUT_MS,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = clock.after(timeoutMs, () =>
      reject(new HttpError(503, 'DATABASE', TIMEOUT_MESSAGE)),
    )
    result.then(resolve, reject).finally(stop)
  })
}

const TIMEOUT_MESSAGE = `The database has not responded for ${QUERY_TIMEOUT_MS / 1_000} s. The query is still running; try again later.`
