import { useEffect, useRef, useState } from 'preact/hooks'
import type { JobAnswer } from '../../../api-types/jobs.ts'
import type { NextAnswer } from '../../../api-types/operations.ts'
import type { JobsQuery } from '../../../api-types/requests.ts'
import type { PageAnswer } from '../../../api-types/values.ts'
import { clock } from '../../clock.ts'
import { ask } from '../../store/ask.ts'
import { Fault } from '../../store/fault.ts'
import type { LookState } from '../../store/looks.ts'
import { isPaused } from '../../store/page-looks.ts'
import { filterOf } from './jobs-wanted.ts'
import type { Wanted } from './jobs-wanted.ts'
import { mergePage } from './merge-page.ts'

export interface Jobs extends PageAnswer<JobAnswer> {
  readonly newer: number
  readonly gone: ReadonlySet<string>
}

export interface JobsState {
  readonly look: LookState<Jobs>
  readonly isSearching: boolean
  /** The rows belong to the previous filter, and the new ones are loading. */
  readonly isOld: boolean
  readonly again: () => void
  /** Continues the search from where it stopped, and appends the results. */
  readonly goOn: () => void
}

// A slow list is polled less often, so that loading takes at most 5 % of the time.
const LEAST = 4_000
const SHARE = 20
/** How many rows a page has. */
export const PAGE = 50
const PATIENCE = 1_000
const NOTHING: LookState<Jobs> = { data: null, at: 0, fault: null, retryAt: null }

/** A page of the list of jobs. Its rows are kept up to date and keep their positions. */
export function useJobs(wanted: Wanted): JobsState {
  const [look, setLook] = useState(NOTHING)
  const [isSearching, setSearching] = useState(false)
  const [round, setRound] = useState(0)
  const [shownKey, setShownKey] = useState('')
  const key = JSON.stringify(wanted)
  const current = useRef(look)
  current.current = look

  useEffect(() => {
    let stop = (): void => undefined
    const abort = new AbortController()
    const { signal } = abort

    async function load(isUpdate: boolean): Promise<void> {
      const begin = clock.now()
      let next = LEAST
      try {
        const { page, at } = await read(wanted, { signal })
        const before = isUpdate ? current.current.data : null
        const merged = before === null ? null : mergePage(before.items, page.items)
        const data =
          merged === null
            ? { ...page, newer: 0, gone: new Set<string>() }
            : { ...before, ...merged }
        setLook({ data: { ...page, ...data }, at, fault: null, retryAt: null })
        setShownKey(key)
        next = Math.max(LEAST, SHARE * (clock.now() - begin))
      } catch (error) {
        if (signal.aborted) return
        const apiError = error instanceof Fault ? error : new Fault('failed', 'PAGE', String(error))
        const isLast = apiError.kind !== 'failed'
        setLook({
          ...current.current,
          fault: apiError,
          retryAt: isLast ? null : clock.now() + LEAST,
        })
        if (isLast) return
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

  async function goOn(): Promise<void> {
    const { data } = look
    if (data === null || data.next === null) return
    setSearching(true)
    try {
      const { page, at } = await read({ ...wanted, cursor: data.next }, {})
      setLook({ ...look, at, data: { ...joined(data, page), newer: data.newer, gone: data.gone } })
    } catch (error) {
      if (error instanceof Fault) setLook({ ...look, fault: error })
    }
    setSearching(false)
  }

  const isOld = look.data !== null && look.fault === null && shownKey !== key
  return { look, isSearching, isOld, again: () => setRound(round + 1), goOn: () => void goOn() }
}

function joined(one: PageAnswer<JobAnswer>, other: PageAnswer<JobAnswer>): PageAnswer<JobAnswer> {
  const looked =
    other.looked === null
      ? null
      : { ...other.looked, count: other.looked.count + (one.looked?.count ?? 0) }
  return { items: [...one.items, ...other.items], next: other.next, looked }
}

interface Read {
  readonly page: PageAnswer<JobAnswer>
  readonly at: number
}

async function read(wanted: Wanted, options: { signal?: AbortSignal }): Promise<Read> {
  const { queue, from, cursor } = wanted
  if (isInOrderOfClaim(wanted)) {
    const { data, at } = await ask<NextAnswer>(
      `queues/next?queue=${encodeURIComponent(queue)}`,
      options,
    )
    return { page: { items: data?.jobs ?? [], next: null, looked: null }, at }
  }
  const body: JobsQuery = {
    ...filterOf(wanted, clock.now()),
    ...(from === '' ? {} : { from }),
    ...(cursor === '' ? {} : { cursor }),
  }
  const begin = clock.now()
  let { page, at } = await readPage(body, options)
  // If few pending jobs match, each response has few rows, so keep fetching for up to a second.
  while (page.next !== null && page.items.length < PAGE && clock.now() - begin < PATIENCE) {
    const more = await readPage({ ...body, cursor: page.next }, options)
    page = joined(page, more.page)
    at = more.at
  }
  return { page, at }
}

async function readPage(body: JobsQuery, options: { signal?: AbortSignal }): Promise<Read> {
  const { data, at } = await ask<PageAnswer<JobAnswer>>('jobs/query', { ...options, body })
  return { page: data ?? { items: [], next: null, looked: null }, at }
}

/** The due jobs of one queue are shown in the order in which workers take them. */
export function isInOrderOfClaim(wanted: Wanted): boolean {
  return wanted.state === 'due' && wanted.queue !== '' && wanted.kind === '' && isPlain(wanted)
}

function isPlain({ dedupKey, text, error, created, schedule, parent }: Wanted): boolean {
  return (
    [dedupKey, text, created, schedule, parent].every((value) => value === '') && error === null
  )
}
