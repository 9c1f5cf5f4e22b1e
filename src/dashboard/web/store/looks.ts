import type { Look } from '../../api-types/values.ts'
import type { Clock } from '../clock.ts'
import { Fault } from './fault.ts'
import type { Answered } from './fault.ts'

/** The state of a polled query. */
export interface LookState<T> {
  readonly data: T | null
  /** The server's timestamp of `data`. All relative times on the page are computed from it. */
  readonly at: number
  readonly fault: Fault | null
  /**
   * When the query is retried after an error, by the browser's clock; null if it is not retried
   * automatically.
   */
  readonly retryAt: number | null
}

export interface Looks {
  state<T>(path: string): LookState<T>
  /**
   * Calls `listener` after each change. Fetches immediately, then polls as often as the response's
   * `refresh` says, but at most once per `minIntervalMs`. Returns a function that unsubscribes.
   */
  watch(path: string, listener: () => void, every?: number): () => void
  /** Refetches immediately, for example after an action. Without a path it refetches all watched queries. */
  again(path?: string): void
  /** Suspends polling while any reason applies: the tab is hidden, or the viewer paused updates. */
  hold(reason: string, isHeld: boolean): void
}

interface Entry {
  state: LookState<Look>
  etag: string | null
  /** Infinite for a response that only a manual action can change. */
  refresh: number
  askedAt: number
  receivedAt: number
  isAsking: boolean
  failures: number
  cancel: () => void
  readonly watchers: Map<() => void, number>
}

interface Means {
  readonly ask: (path: string, question: { etag: string | null }) => Promise<Answered<Look>>
  readonly clock: Clock
}

const EMPTY: LookState<never> = { data: null, at: 0, fault: null, retryAt: null }
const FIRST_RETRY = 5_000
const LAST_RETRY = 60_000
// Visited job pages stay cached for back navigation, up to this limit.
const KEPT = 60

export function createLooks({ ask, clock }: Means): Looks {
  const entries = new Map<string, Entry>()
  const holds = new Set<string>()

  function entryOf(path: string): Entry {
    const known = entries.get(path)
    if (known !== undefined) return known
    for (const [old, { watchers }] of entries) {
      if (entries.size < KEPT) break
      if (watchers.size === 0) entries.delete(old)
    }
    const entry: Entry = {
      state: EMPTY,
      etag: null,
      refresh: 0,
      askedAt: Number.NEGATIVE_INFINITY,
      receivedAt: 0,
      isAsking: false,
      failures: 0,
      cancel: () => undefined,
      watchers: new Map(),
    }
    entries.set(path, entry)
    return entry
  }

  function plan(path: string, entry: Entry): void {
    entry.cancel()
    if (entry.isAsking || entry.watchers.size === 0 || holds.size > 0) return
    const { fault, retryAt } = entry.state
    const pace = Math.max(entry.refresh, Math.min(...entry.watchers.values()))
    const next = fault === null ? entry.askedAt + pace : retryAt
    if (next === null || next === Number.POSITIVE_INFINITY) return
    entry.cancel = clock.after(Math.max(0, next - clock.now()), () => void load(path, entry))
  }

  async function load(path: string, entry: Entry): Promise<void> {
    entry.cancel()
    if (entry.isAsking) return
    entry.isAsking = true
    entry.askedAt = clock.now()
    try {
      const { data, etag } = await ask(path, { etag: entry.etag })
      const known = data ?? entry.state.data
      if (known === null) throw new Fault('failed', 'NO_ANSWER', 'the response was empty')
      const at =
        data === null ? entry.state.at + clock.now() - entry.receivedAt : Date.parse(data.at)
      Object.assign(entry, {
        etag,
        refresh: known.refresh ?? Number.POSITIVE_INFINITY,
        receivedAt: clock.now(),
        failures: 0,
      })
      entry.state = { data: known, at, fault: null, retryAt: null }
    } catch (error) {
      entry.state = failed(entry, error)
    }
    entry.isAsking = false
    for (const listener of entry.watchers.keys()) listener()
    plan(path, entry)
  }

  function failed(entry: Entry, error: unknown): LookState<Look> {
    const apiError = error instanceof Fault ? error : new Fault('failed', 'PAGE', String(error))
    const wait = Math.min(FIRST_RETRY * 2 ** entry.failures, LAST_RETRY)
    entry.failures += 1
    return {
      ...entry.state,
      fault: apiError,
      retryAt: apiError.kind === 'failed' ? clock.now() + wait : null,
    }
  }

  return {
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the path determines the type of the response
    state: <T>(path: string) => (entries.get(path)?.state ?? EMPTY) as LookState<T>,
    watch(path, listener, every = 0) {
      const entry = entryOf(path)
      const isFirst = entry.watchers.size === 0
      entry.watchers.set(listener, every)
      const isStale = clock.now() - entry.askedAt > Math.max(entry.refresh, 1_000)
      // A newly opened page loads current data, even while updates are paused.
      if (isFirst && isStale && !holds.has('hidden')) void load(path, entry)
      else plan(path, entry)
      return () => {
        entry.watchers.delete(listener)
        if (entry.watchers.size === 0) entry.cancel()
      }
    },
    again(path) {
      for (const [known, entry] of entries) {
        if (entry.watchers.size > 0 && (path ?? known) === known) void load(known, entry)
      }
    },
    hold(reason, isHeld) {
      if (isHeld) holds.add(reason)
      else holds.delete(reason)
      for (const [path, entry] of entries) plan(path, entry)
    },
  }
}
