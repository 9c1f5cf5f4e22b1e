import { createHash } from 'node:crypto'
import type { Clock } from '../core/time/clock.ts'
import type { PolledResponse, Time } from './api-types/values.ts'
import { createCachedQuery, DEFAULT_MIN_TTL_MS } from './cached-query.ts'
import type { CachedQuery } from './cached-query.ts'
import type { NoStoredData } from './secrets/no-stored-values.ts'

/** A serialized response, shared by the viewers with the same rights. */
export interface CachedResponse {
  readonly text: string
  /** A hash of the content, without the timestamp. */
  readonly tag: string
  readonly at: Time
  /** When its oldest part was read. */
  readonly readAt: Time
  readonly refresh: number
}

/** The fields of a response, except `refresh`. */
export interface ResponseData {
  readonly [name: string]: unknown
  /** When the data was read. Defaults to now. */
  readonly at?: Date
  /** When the oldest part that came from another cache was read, in epoch milliseconds. */
  readonly cachedAt?: number
}

export interface CacheOptions {
  /** Requests with the same key and rights share a response. */
  readonly key: string
  /** The minimum time between two reads. Default 2 s. */
  readonly minTtlMs?: number
}

/** Caches the responses of the routes that viewers poll. */
export interface ResponseCache {
  get<T extends ResponseData>(
    options: CacheOptions,
    read: () => Promise<T & NoInfer<NoStoredData<T>>>,
  ): Promise<CachedResponse>
  /** A view of the cache that shares no response with other rights. Routes get only such a view. */
  forRights(rights: Readonly<Record<string, string | boolean>>): ResponseCache
  /** Marks the entries of all rights as stale after a manual change. */
  expire(): void
}

/** Each entry has at most a few hundred kilobytes. */
const MAX_ENTRIES = 200

export function createResponseCache(clock: Clock): ResponseCache {
  const entries = new Map<string, CachedQuery<CachedResponse>>()

  function serialize(
    { at, cachedAt = Infinity, ...fields }: ResponseData,
    ttlMs: number,
  ): CachedResponse {
    const refresh = Math.round(ttlMs)
    const head: PolledResponse = { at: (at ?? new Date(clock.now())).toISOString(), refresh }
    const tag = createHash('sha256').update(JSON.stringify(fields)).digest('base64url')
    const readAt = new Date(Math.min(cachedAt, Date.parse(head.at))).toISOString()
    return { text: JSON.stringify({ ...head, ...fields }), tag, readAt, ...head }
  }

  function evict(): void {
    for (const [key, { isEvictable }] of entries) if (isEvictable) entries.delete(key)
    const [oldest] = entries.keys()
    if (entries.size >= MAX_ENTRIES && oldest !== undefined) entries.delete(oldest)
  }

  const createView = (prefix: string): ResponseCache => ({
    get({ key, minTtlMs = DEFAULT_MIN_TTL_MS }, read) {
      const found = entries.get(prefix + key)
      if (found !== undefined) return found.get()
      evict()
      const query = createCachedQuery({ clock, minTtlMs, read, finish: serialize })
      entries.set(prefix + key, query)
      return query.get()
    },
    forRights: (rights) => createView(prefix + JSON.stringify(rights)),
    expire() {
      for (const query of entries.values()) query.expire()
    },
  })
  return createView('')
}
