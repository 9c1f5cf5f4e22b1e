import type { PolledResponse } from '../../api-types/values.ts'
import type { Clock } from '../clock.ts'
import { ApiError } from './api-error.ts'
import type { ApiResult } from './api-error.ts'

/** The state of a polled query. */
export interface QueryState<T> {
  readonly data: T | null
  /** The server's timestamp of `data`. All relative times on the page are computed from it. */
  readonly at: number
  /** When the oldest part of the data was read, if the server has cached it. */
  readonly readAt?: number | undefined
  readonly error: ApiError | null
  /**
   * When the query is retried after an error, by the browser's clock; null if it is not retried
   * automatically.
   */
  readonly retryAt: number | null
}

export interface QueryCache {
  state<T>(path: string): QueryState<T>
  /**
   * Calls `listener` after each change. Fetches immediately, then polls as often as the response's
   * `refresh` says, but at most once per `minIntervalMs`. Returns a function that unsubscribes.
   */
  watch(path: string, listener: () => void, minIntervalMs?: number): () => void
  /** Refetches immediately, for example after an action. Without a path it refetches all watched queries. */
  refetch(path?: string): void
  /** Suspends polling while any reason applies: the tab is hidden, or the viewer paused updates. */
  hold(reason: string, isHeld: boolean): void
}

interface Entry {
  state: QueryState<PolledResponse>
  etag: string | null
  /** Infinite for a response that only a manual action can change. */
  refresh: number
  requestedAt: number
  isFetching: boolean
  failures: number
  cancel: () => void
  readonly watchers: Map<() => void, number>
}

interface Dependencies {
  readonly fetchApi: (
    path: string,
    options: { etag: string | null },
  ) => Promise<ApiResult<PolledResponse>>
  readonly clock: Clock
}

const EMPTY: QueryState<never> = { data: null, at: 0, error: null, retryAt: null }
const INITIAL_RETRY_DELAY_MS = 5_000
const MAX_RETRY_DELAY_MS = 60_000
// Visited job pages stay cached for back navigation, up to this limit.
const MAX_ENTRIES = 60

export function createQueryCache({ fetchApi, clock }: Dependencies): QueryCache {
  const entries = new Map<string, Entry>()
  const holds = new Set<string>()

  function entryOf(path: string): Entry {
    const known = entries.get(path)
    if (known !== undefined) return known
    for (const [old, { watchers }] of entries) {
      if (entries.size < MAX_ENTRIES) break
      if (watchers.size === 0) entries.delete(old)
    }
    const entry: Entry = {
      state: EMPTY,
      etag: null,
      refresh: 0,
      requestedAt: Number.NEGATIVE_INFINITY,
      isFetching: false,
      failures: 0,
      cancel: () => undefined,
      watchers: new Map(),
    }
    entries.set(path, entry)
    return entry
  }

  function scheduleFetch(path: string, entry: Entry): void {
    entry.cancel()
    if (entry.isFetching || entry.watchers.size === 0 || holds.size > 0) return
    const { error, retryAt } = entry.state
    const intervalMs = Math.max(entry.refresh, Math.min(...entry.watchers.values()))
    const next = error === null ? entry.requestedAt + intervalMs : retryAt
    if (next === null || next === Number.POSITIVE_INFINITY) return
    entry.cancel = clock.after(Math.max(0, next - clock.now()), () => void load(path, entry))
  }

  async function load(path: string, entry: Entry): Promise<void> {
    entry.cancel()
    if (entry.isFetching) return
    entry.isFetching = true
    entry.requestedAt = clock.now()
    try {
      const { data, etag, at: unchangedAt, readAt } = await fetchApi(path, { etag: entry.etag })
      const known = data ?? entry.state.data
      if (known === null) throw new ApiError('failed', 'NO_ANSWER', 'the response was empty')
      const at = data === null ? unchangedAt : Date.parse(data.at)
      Object.assign(entry, {
        etag,
        refresh: known.refresh ?? Number.POSITIVE_INFINITY,
        failures: 0,
      })
      entry.state = { data: known, at, readAt, error: null, retryAt: null }
    } catch (error) {
      entry.state = toErrorState(entry, error)
    }
    entry.isFetching = false
    for (const listener of entry.watchers.keys()) listener()
    scheduleFetch(path, entry)
  }

  function toErrorState(entry: Entry, error: unknown): QueryState<PolledResponse> {
    const apiError =
      error instanceof ApiError ? error : new ApiError('failed', 'PAGE', String(error))
    const wait = Math.min(INITIAL_RETRY_DELAY_MS * 2 ** entry.failures, MAX_RETRY_DELAY_MS)
    entry.failures += 1
    return {
      ...entry.state,
      error: apiError,
      retryAt: apiError.kind === 'failed' ? clock.now() + wait : null,
    }
  }

  return {
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the path determines the type of the response
    state: <T>(path: string) => (entries.get(path)?.state ?? EMPTY) as QueryState<T>,
    watch(path, listener, minIntervalMs = 0) {
      const entry = entryOf(path)
      const isFirst = entry.watchers.size === 0
      entry.watchers.set(listener, minIntervalMs)
      const isStale = clock.now() - entry.requestedAt > Math.max(entry.refresh, 1_000)
      // A newly opened page loads current data, even while updates are paused.
      if (isFirst && isStale && !holds.has('hidden')) void load(path, entry)
      else scheduleFetch(path, entry)
      return () => {
        entry.watchers.delete(listener)
        if (entry.watchers.size === 0) entry.cancel()
      }
    },
    refetch(path) {
      for (const [known, entry] of entries) {
        if (entry.watchers.size > 0 && (path ?? known) === known) void load(known, entry)
      }
    },
    hold(reason, isHeld) {
      if (isHeld) holds.add(reason)
      else holds.delete(reason)
      for (const [path, entry] of entries) scheduleFetch(path, entry)
    },
  }
}
