import { useEffect, useRef, useState } from 'preact/hooks'
import type { JobResponse } from '../../../api-types/jobs.ts'
import type { NextJobsResponse } from '../../../api-types/operations.ts'
import type { JobsQuery } from '../../../api-types/requests.ts'
import type { PageResponse } from '../../../api-types/values.ts'
import { clock } from '../../clock.ts'
import { fetchApi } from '../../store/fetch-api.ts'
import { ApiError } from '../../store/api-error.ts'
import type { QueryState } from '../../store/query-cache.ts'
import { isPaused } from '../../store/use-query.ts'
import { toApiFilter } from './job-filters.ts'
import type { JobFilters } from './job-filters.ts'
import { mergePage } from './merge-page.ts'

export interface Jobs extends PageResponse<JobResponse> {
  readonly newer: number
  readonly gone: ReadonlySet<string>
}

export interface JobsState {
  readonly query: QueryState<Jobs>
  readonly isSearching: boolean
  /** The rows belong to the previous filter, and the new ones are loading. */
  readonly isStale: boolean
  readonly refetch: () => void
  /** Continues the search from where it stopped, and appends the results. */
  readonly loadMore: () => void
}

// A slow list is polled less often, so that loading takes at most 5 % of the time.
const MIN_POLL_INTERVAL_MS = 4_000
const POLL_INTERVAL_FACTOR = 20
/** How many rows a page has. */
export const PAGE_SIZE = 50
const FILL_PAGE_TIMEOUT_MS = 1_000
const INITIAL_STATE: QueryState<Jobs> = { data: null, at: 0, error: null, retryAt: null }

/** A page of the list of jobs. Its rows are kept up to date and keep their positions. */
export function useJobs(filters: JobFilters): JobsState {
  const [query, setQuery] = useState(INITIAL_STATE)
  const [isSearching, setSearching] = useState(false)
  const [round, setRound] = useState(0)
  const [shownKey, setShownKey] = useState('')
  const key = JSON.stringify(filters)
  const current = useRef(query)
  current.current = query

  useEffect(() => {
    let stop = (): void => undefined
    const abort = new AbortController()
    const { signal } = abort

    async function load(isUpdate: boolean): Promise<void> {
      const startedAt = clock.now()
      let next = MIN_POLL_INTERVAL_MS
      try {
        const { page, at } = await read(filters, { signal })
        const before = isUpdate ? current.current.data : null
        const merged = before === null ? null : mergePage(before.items, page.items)
        const data =
          merged === null
            ? { ...page, newer: 0, gone: new Set<string>() }
            : { ...before, ...merged }
        setQuery({ data: { ...page, ...data }, at, error: null, retryAt: null })
        setShownKey(key)
        next = Math.max(MIN_POLL_INTERVAL_MS, POLL_INTERVAL_FACTOR * (clock.now() - startedAt))
      } catch (error) {
        if (signal.aborted) return
        const apiError =
          error instanceof ApiError ? error : new ApiError('failed', 'PAGE', String(error))
        const isFatal = apiError.kind !== 'failed'
        setQuery({
          ...current.current,
          error: apiError,
          retryAt: isFatal ? null : clock.now() + MIN_POLL_INTERVAL_MS,
        })
        if (isFatal) return
      }
      if (!signal.aborted) stop = clock.after(next, tick)
    }

    function tick(): void {
      const isHeld = document.hidden || isPaused.get()
      if (isHeld) stop = clock.after(1_000, tick)
      else void load(current.current.data !== null)
    }

    void load(false)
    return () => {
      abort.abort()
      stop()
    }
  }, [key, round])

  async function loadMore(): Promise<void> {
    const { data } = query
    if (data === null || data.next === null) return
    setSearching(true)
    try {
      const { page, at } = await read({ ...filters, cursor: data.next }, {})
      setQuery({
        ...query,
        at,
        data: { ...concatPages(data, page), newer: data.newer, gone: data.gone },
      })
    } catch (error) {
      if (error instanceof ApiError) setQuery({ ...query, error })
    }
    setSearching(false)
  }

  const isStale = query.data !== null && query.error === null && shownKey !== key
  return {
    query,
    isSearching,
    isStale,
    refetch: () => setRound(round + 1),
    loadMore: () => void loadMore(),
  }
}

function concatPages(
  one: PageResponse<JobResponse>,
  other: PageResponse<JobResponse>,
): PageResponse<JobResponse> {
  const looked =
    other.looked === null
      ? null
      : { ...other.looked, count: other.looked.count + (one.looked?.count ?? 0) }
  return { items: [...one.items, ...other.items], next: other.next, looked }
}

interface PageResult {
  readonly page: PageResponse<JobResponse>
  readonly at: number
}

async function read(filters: JobFilters, options: { signal?: AbortSignal }): Promise<PageResult> {
  const { queue, from, cursor } = filters
  if (isInClaimOrder(filters)) {
    const { data, at } = await fetchApi<NextJobsResponse>(
      `queues/next?queue=${encodeURIComponent(queue)}`,
      options,
    )
    return { page: { items: data?.jobs ?? [], next: null, looked: null }, at }
  }
  const body: JobsQuery = {
    ...toApiFilter(filters, clock.now()),
    ...(from === '' ? {} : { from }),
    ...(cursor === '' ? {} : { cursor }),
  }
  const startedAt = clock.now()
  let { page, at } = await readPage(body, options)
  // If few pending jobs match, each response has few rows, so keep fetching for up to a second.
  while (
    page.next !== null &&
    page.items.length < PAGE_SIZE &&
    clock.now() - startedAt < FILL_PAGE_TIMEOUT_MS
  ) {
    const more = await readPage({ ...body, cursor: page.next }, options)
    page = concatPages(page, more.page)
    at = more.at
  }
  return { page, at }
}

async function readPage(body: JobsQuery, options: { signal?: AbortSignal }): Promise<PageResult> {
  const { data, at } = await fetchApi<PageResponse<JobResponse>>('jobs/query', { ...options, body })
  return { page: data ?? { items: [], next: null, looked: null }, at }
}

/** The due jobs of one queue are shown in the order in which workers take them. */
export function isInClaimOrder(filters: JobFilters): boolean {
  return filters.state === 'due' && filters.queue !== '' && filters.kind === '' && isPlain(filters)
}

function isPlain({ group, dedupKey, text, error, created, schedule, parent }: JobFilters): boolean {
  return (
    [group, dedupKey, text, created, schedule, parent].every((value) => value === '') &&
    error === null
  )
}
