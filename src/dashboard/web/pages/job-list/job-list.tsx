import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { BulkDialog } from '../../components/bulk-dialog.tsx'
import type { BulkVerb } from '../../components/bulk-verbs.ts'
import { navigate } from '../../store/route.ts'
import { useMayOperate, session } from '../../store/session.ts'
import { fragmentOf } from '../../format/fragment.ts'
import { capitalized, statusOf, JOB_STATUSES } from '../../format/states.ts'
import { Filters } from './filters.tsx'
import { JobRows } from './job-rows.tsx'
import {
  toApiFilter,
  describeFilters,
  filtersToRoute,
  filtersFromRoute,
  activeFilters,
} from './job-filters.ts'
import type { JobFilters } from './job-filters.ts'
import { ListEnd } from './list-end.tsx'
import { NoMatch } from './no-match.tsx'
import { Selection, SelectAll } from './selection.tsx'
import { isInClaimOrder, useJobs } from './use-jobs.ts'
import { EnqueueButton } from '../../components/enqueue-dialog.tsx'
import { pluralize } from '../../format/numbers.ts'
import type { JobsState } from './use-jobs.ts'
import { Moment } from '../../components/time.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { useValue } from '../../store/value.ts'

const NONE: ReadonlySet<string> = new Set()

/** The searchable list of jobs, with bulk actions. */
export function JobList({ route }: PageProps): VNode {
  const filters = filtersFromRoute(route)
  const jobs = useJobs(filters)
  const mayOperate = useMayOperate()
  const [selected, select] = useState(NONE)
  const [isAll, selectAll] = useState(false)
  const [verb, setVerb] = useState<BulkVerb | null>(null)
  const { data, at } = jobs.query
  const clearSelection = (): void => {
    select(NONE)
    selectAll(false)
  }
  const key = JSON.stringify(filters)
  useEffect(clearSelection, [key])
  useEffect(() => scrollTo(0, 0), [filters.cursor])

  const isEmpty = data !== null && data.items.length === 0
  const selection = isAll ? { filter: toApiFilter(filters, at) } : { ids: [...selected] }
  const statuses = isAll
    ? JOB_STATUSES.filter((status) => status === filters.state)
    : (data?.items ?? []).filter(({ id }) => selected.has(id)).map(statusOf)
  const selectMatching =
    mayOperate && activeFilters(filters).length > 0 ? () => selectAll(true) : null
  return (
    <Page title="Jobs" beside={<EnqueueButton kind={filters.kind} />} query={jobs.query}>
      <SearchBox filters={filters} set={show} repeat={jobs.query.refetch} />
      <Filters filters={filters} set={show} />
      <SearchStatus jobs={jobs} />
      <div class="above" hidden={isEmpty && !jobs.isStale}>
        {selected.size > 0 || isAll ? (
          <Selection
            ids={selected}
            isAll={isAll}
            statuses={statuses}
            selectAll={selectMatching}
            clear={clearSelection}
            start={setVerb}
          />
        ) : (
          <>
            <SelectAll selectAll={selectMatching} />
            <Newer jobs={jobs} isInOrder={isInClaimOrder(filters)} />
          </>
        )}
      </div>
      {isEmpty ? (
        <NoMatch filters={filters} set={show} data={data} />
      ) : data === null && jobs.query.error !== null ? null : (
        <JobRows
          label="Jobs"
          isStale={jobs.isStale}
          jobs={data?.items ?? []}
          isLoading={data === null}
          gone={data?.gone ?? NONE}
          selected={mayOperate ? selected : null}
          select={(ids) => {
            selectAll(false)
            select(ids)
          }}
        />
      )}
      {data === null ? null : (
        <ListEnd {...{ filters, jobs, data, show }} trail={route.hidden.trail ?? []} />
      )}
      {verb === null ? null : (
        <BulkDialog
          verb={verb}
          selection={selection}
          description={`${capitalized(isAll ? describeFilters(filters) : 'the selected jobs')}.`}
          close={() => setVerb(null)}
          changed={() => {
            if (verb === 'Delete') select(NONE)
            jobs.query.refetch()
          }}
        />
      )}
    </Page>
  )
}

function show(next: JobFilters, trail: readonly string[] = []): void {
  const { query, hidden } = filtersToRoute(next)
  navigate(fragmentOf('jobs', null, query), trail.length === 0 ? hidden : { ...hidden, trail })
}

interface NewerProps {
  readonly jobs: JobsState
  readonly isInOrder: boolean
}

/** New jobs do not shift the rows. This line counts them, and offers a refresh. */
function Newer({ jobs, isInOrder }: NewerProps): VNode {
  const { query, isStale } = jobs
  if (isStale) return <span role="status">Searching</span>
  const newer = query.data?.newer ?? 0
  const gone = query.data?.gone.size ?? 0
  if (newer > 0 || gone > 0) {
    const parts = [
      ...(newer > 0 ? [pluralize(newer, 'newer job')] : []),
      ...(gone > 0 ? [`${gone} no longer matching`] : []),
    ]
    return (
      <button type="button" class="quiet" onClick={query.refetch}>
        {parts.join(', ')}. Refresh the list
      </button>
    )
  }
  return <span class="faint">{isInOrder ? 'In the order in which workers take them' : ''}</span>
}

/** How the server understood the search, and how far a long one has got. */
function SearchStatus({ jobs }: { readonly jobs: JobsState }): VNode | null {
  const { query, phase, isStale, stop, resume } = jobs
  const { data } = query
  if (data === null || isStale || (data.search === undefined && phase === 'done')) return null
  const isSearching = phase === 'searching'
  const { count = 0, until = null } = data.looked ?? {}
  return (
    <div class="search-status">
      {data.search === undefined ? null : (
        <p class="understood">
          <bdi>{data.search.description}</bdi>
        </p>
      )}
      {phase === 'done' ? null : (
        <div class="search-progress">
          {isSearching ? <progress aria-label="Search" /> : null}
          <span role="status">
            {isSearching ? 'Searching' : 'Stopped'}: {pluralize(count, 'job')} searched
            {until === null ? null : (
              <>
                , back to <Moment at={until} />
              </>
            )}
          </span>
          <button type="button" onClick={isSearching ? stop : resume}>
            {isSearching ? 'Stop' : 'Continue searching'}
          </button>
        </div>
      )}
    </div>
  )
}

interface SearchBoxProps {
  readonly filters: JobFilters
  readonly set: (filters: JobFilters) => void
  /** Runs the current search again. */
  readonly repeat: () => void
}

/** A new search covers all states and times, because the user rarely knows what became of the job. */
function SearchBox({ filters, set, repeat }: SearchBoxProps): VNode {
  const [text, setText] = useState(filters.search)
  const seesPayloads = useValue(session)?.seesPayloads === true
  useEffect(() => setText(filters.search), [filters.search])

  function submit(event: Event): void {
    event.preventDefault()
    const search = text.trim()
    if (search === filters.search) repeat()
    else set({ ...filters, search, cursor: '', ...(search !== '' && { state: '', from: '' }) })
  }

  return (
    <form class="job-search" role="search" aria-label="Jobs" onSubmit={submit}>
      <Glyph name="find" />
      <input
        type="search"
        aria-label="Search jobs"
        placeholder={seesPayloads ? 'Id, key, orderId=4711, JSON or text' : 'Job id'}
        autocomplete="off"
        spellcheck={false}
        value={text}
        onInput={({ currentTarget: { value } }) => setText(value)}
      />
      <button type="submit" class="main">
        Search
      </button>
    </form>
  )
}
