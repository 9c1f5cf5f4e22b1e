import { useRef } from 'preact/hooks'
import type { JobRowResponse } from '../../../api-types/jobs.ts'
import { clock } from '../../clock.ts'
import { usePolling } from '../../store/use-query.ts'
import { toApiFilter } from './job-filters.ts'
import type { JobFilters } from './job-filters.ts'
import type { ShownPage } from './paging.ts'
import { queryJobs } from './use-jobs.ts'
import type { JobsState } from './use-jobs.ts'

export interface Rows extends ShownPage {
  /** The ids of the rows that no longer match the filter. */
  readonly gone: ReadonlySet<string>
  /** How many jobs of the fresh page have no row. */
  readonly added: number
}

/** Jobs by their id. Null: it no longer matches. */
type JobsById = ReadonlyMap<string, JobRowResponse | null>

interface RowsOptions {
  readonly filters: JobFilters
  readonly entry: string
  /** The viewer is about to act on the rows, so they keep their positions. */
  readonly isHeld: boolean
}

/** The rows to show: the fresh page, or the held rows with their current data. */
export function useRows(jobs: JobsState, { filters, entry, isHeld }: RowsOptions): Rows {
  const { data } = jobs.query
  const fresh = data?.items ?? []
  const freshPage = { entry, items: fresh, hasMore: data !== null && data.next !== null }
  const shown = useRef(freshPage)
  const held = shown.current
  const movesNone = held.items.every(({ id }, at) => fresh[at]?.id === id)
  const { items: rows, hasMore } = isHeld && held.entry === entry && !movesNone ? held : freshPage

  // A row that the fresh page lacks may only have been pushed to the next one, so the server is asked for it.
  // The same goes for all rows of a long search, whose next refresh is far away.
  const isOld = jobs.phase === 'stopped' || (jobs.phase === 'done' && data?.isLongSearch === true)
  const current: JobsById = new Map(isOld ? [] : fresh.map((job) => [job.id, job]))
  const unsure = jobs.isStale ? [] : rows.flatMap(({ id }) => (current.has(id) ? [] : id))
  const checked = useJobsById(filters, unsure, entry)
  const latest = (id: string): JobRowResponse | null | undefined =>
    current.get(id) ?? checked.get(id)

  // A row keeps its cursor, because a read by id may have another order than the list.
  const items = rows.map((job) => ({ ...(latest(job.id) ?? job), cursor: job.cursor }))
  if (!jobs.isStale) shown.current = { entry, items, hasMore }
  return {
    items,
    hasMore,
    gone: new Set(unsure.filter((id) => latest(id) === null)),
    added: fresh.filter(({ id }) => !rows.some((row) => row.id === id)).length,
  }
}

/** Polls these jobs. When the ids change, the last result stays until the next one arrives. */
function useJobsById(filters: JobFilters, ids: readonly string[], entry: string): JobsById {
  const { data } = usePolling<JobsById>({
    key: `jobs ${entry} ${ids.join()}`,
    isEnabled: ids.length > 0,
    async load(_previous, signal) {
      const loaded = await queryJobs({ ...toApiFilter(filters, clock.now()), id: ids }, signal)
      const { items, next } = loaded.data
      const jobs = new Map<string, JobRowResponse | null>()
      // A response that has run out of time says nothing about the jobs that it lacks.
      if (next === null) for (const id of ids) jobs.set(id, null)
      for (const job of items) jobs.set(job.id, job)
      return { ...loaded, data: jobs }
    },
  })
  const last = useRef<JobsById>(new Map())
  last.current = ids.length === 0 ? new Map() : (data ?? last.current)
  return last.current
}
