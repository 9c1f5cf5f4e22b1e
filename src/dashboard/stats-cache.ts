import { WITHOUT_MESSAGE } from '../core/contracts/without-message.ts'
import type { Clock } from '../core/time/clock.ts'
import type {
  Failures,
  Finding,
  JobTotals,
  KindRecord,
  Mill,
  Rates,
  Stats,
  WorkerRecord,
} from '../index.ts'
import type { DashboardSettings } from './options.ts'
import { createCachedQuery, DEFAULT_MIN_TTL_MS } from './cached-query.ts'
import type { CachedQuery } from './cached-query.ts'
import type { ResponseCache, ResponseData } from './response-cache.ts'
import { ifPermitted } from './published-kind.ts'

/** Statistics that several pages show. Each has its own TTL, so a slow query does not make the others stale. */
export interface StatsCache {
  readonly stats: CachedQuery<Stats>
  readonly workers: CachedQuery<readonly WorkerRecord[]>
  /** For the last hour, by minute. */
  readonly rates: CachedQuery<Rates>
  /** For the last hour. */
  readonly failures: CachedQuery<Failures>
  readonly failuresByCause: CachedQuery<Failures>
  /** Use `statsForViewer` instead of these two. */
  readonly failuresWithoutMessage: CachedQuery<Failures>
  readonly causesWithoutMessage: CachedQuery<Failures>
  readonly totals: CachedQuery<readonly JobTotals[]>
  readonly kinds: CachedQuery<readonly KindRecord[]>
  readonly attention: CachedQuery<readonly Finding[]>
}

export const SLOW_QUERY_TTL_MS = 10_000

export function createStatsCache(
  mill: Mill,
  clock: Clock,
  { targets }: Pick<DashboardSettings<unknown>, 'targets'>,
): StatsCache {
  const cached = <T>(minTtlMs: number, read: () => Promise<T>): CachedQuery<T> =>
    createCachedQuery({ clock, minTtlMs, read, finish: (value) => value })
  const withoutMessage = (byCause: boolean): CachedQuery<Failures> => {
    const options = { byCause, [WITHOUT_MESSAGE]: true }
    return cached(SLOW_QUERY_TTL_MS, () => mill.jobs.failures(options))
  }
  return {
    stats: cached(DEFAULT_MIN_TTL_MS, () => mill.jobs.stats()),
    workers: cached(DEFAULT_MIN_TTL_MS, () => mill.workers.list()),
    rates: cached(SLOW_QUERY_TTL_MS, () => mill.jobs.rates({ last: '1h', every: '1m' })),
    failures: cached(SLOW_QUERY_TTL_MS, () => mill.jobs.failures()),
    failuresByCause: cached(SLOW_QUERY_TTL_MS, () => mill.jobs.failures({ byCause: true })),
    failuresWithoutMessage: withoutMessage(false),
    causesWithoutMessage: withoutMessage(true),
    totals: cached(SLOW_QUERY_TTL_MS, () => mill.jobs.totals()),
    kinds: cached(SLOW_QUERY_TTL_MS, async () => (await ifPermitted(mill.kinds.list())) ?? []),
    attention: cached(SLOW_QUERY_TTL_MS, () => mill.health.attention({ targets })),
  }
}

/** Groups and their counts would tell a viewer who may not see payloads which messages are equal. */
export function statsForViewer(
  shared: StatsCache,
  { seesPayloads, followsCauses }: Readonly<Record<'seesPayloads' | 'followsCauses', boolean>>,
): StatsCache {
  if (seesPayloads) return followsCauses ? shared : { ...shared, failuresByCause: shared.failures }
  const { failuresWithoutMessage: failures, causesWithoutMessage: failuresByCause } = shared
  return { ...shared, failures, failuresByCause }
}

/**
 * Returns the caches for one request. Its response records the oldest statistics that it was built from, so that
 * no route can present them as new.
 */
export function trackReadTimes(
  cache: ResponseCache,
  shared: StatsCache,
): { readonly cache: ResponseCache; readonly statsCache: StatsCache } {
  let cachedAt = Infinity
  const track = <T>(query: CachedQuery<T>): CachedQuery<T> => ({
    ...query,
    async get() {
      const value = await query.get()
      cachedAt = Math.min(cachedAt, query.readAt)
      return value
    },
  })
  const get: ResponseCache['get'] = (options, read) =>
    cache.get<ResponseData>(options, async () => {
      // The cache keeps this function, and calls it for each later read.
      cachedAt = Infinity
      const data: ResponseData = await read()
      return { ...data, cachedAt }
    })
  return {
    cache: { ...cache, get },
    statsCache: {
      ...shared,
      stats: track(shared.stats),
      workers: track(shared.workers),
      rates: track(shared.rates),
      failures: track(shared.failures),
      failuresByCause: track(shared.failuresByCause),
      attention: track(shared.attention),
    },
  }
}
