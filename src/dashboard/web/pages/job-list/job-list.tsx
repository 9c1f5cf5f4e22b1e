import type { VNode } from 'preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import type { JobRowResponse } from '../../../api-types/jobs.ts'
import type { JobsFilter } from '../../../api-types/requests.ts'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { showBulkDialog } from '../../components/bulk-dialog.tsx'
import type { Bulk, BulkVerb } from '../../components/bulk-verbs.ts'
import { hasDroppedFilters, navigate } from '../../store/route.ts'
import { useMayOperate, session } from '../../store/session.ts'
import { routeUrl } from '../../format/route-url.ts'
import { capitalized } from '../../../../core/format/sentence.ts'
import { statusOf, JOB_STATUSES } from '../../format/states.ts'
import { Filters } from './filters.tsx'
import { JobRows, useClickGuard } from './job-rows.tsx'
import { describeFilters, filtersToRoute, filtersFromRoute, activeFilters } from './job-filters.ts'
import type { JobFilters } from './job-filters.ts'
import { ListEnd } from './list-end.tsx'
import { NoMatch } from './no-match.tsx'
import { Selection, SelectAll } from './selection.tsx'
import { useJobs } from './use-jobs.ts'
import { useRows } from './use-rows.ts'
import type { Rows } from './use-rows.ts'
import { useDraft } from '../../store/use-draft.ts'
import { EnqueueButton } from '../../components/enqueue-dialog.tsx'
import { pluralize } from '../../format/numbers.ts'
import type { JobsState } from './use-jobs.ts'
import { Moment } from '../../components/time.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { useValue } from '../../store/value.ts'

const NONE: ReadonlySet<string> = new Set()

/** The searchable list of jobs, with bulk actions. */
export function JobList({ route }: PageProps): VNode {
  const { entry, hidden } = route
  const filters = filtersFromRoute(route)
  const jobs = useJobs(filters, entry)
  const { data, error } = jobs.query
  const mayOperate = useMayOperate()
  // A selection belongs to the list in which it was made.
  const [choice, setChoice] = useState({ entry, ids: NONE, isAll: false })
  const { ids, isAll } = choice.entry === entry ? choice : { ids: NONE, isAll: false }
  const select = (ids: ReadonlySet<string>): void => setChoice({ entry, ids, isAll: false })
  const [isPointedAt, setPointedAt] = useState(false)
  const rows = useRows(jobs, { filters, entry, isHeld: isPointedAt || ids.size > 0 })
  const chosen = rows.items.filter(({ id }) => ids.has(id) && !rows.gone.has(id))
  const selected = new Set(chosen.map(({ id }) => id))
  // A job that matches again must not come back selected.
  useLayoutEffect(() => (selected.size < ids.size ? select(selected) : undefined))
  const list = useClickGuard()

  function start(verb: BulkVerb): void {
    if (data === null) return
    showBulkDialog({
      verb,
      selection: isAll ? { filter: data.filter } : selectionOf(chosen, data.filter),
      selected: isAll ? undefined : selected.size,
      description: `${capitalized(isAll ? describeFilters(filters) : 'the selected jobs')}.`,
      changed: () => select(NONE),
    })
  }

  const isEmpty = data !== null && rows.items.length === 0
  const statuses = isAll
    ? JOB_STATUSES.filter((status) => status === filters.state.replace('refused', 'retrying'))
    : chosen.map(statusOf)
  const showsFilter = data !== null && !jobs.isStale && !hasDroppedFilters(route)
  const selectMatching =
    mayOperate && showsFilter && activeFilters(filters).length > 0
      ? () => setChoice({ entry, ids: NONE, isAll: true })
      : null
  return (
    <Page title="Jobs" beside={<EnqueueButton kind={filters.kind} />} query={jobs.query}>
      <SearchBox
        filters={filters}
        set={show}
        repeat={() => navigate(location.search, hidden, true)}
      />
      <Filters filters={filters} set={show} />
      <SearchStatus jobs={jobs} />
      <div class="above" hidden={isEmpty && !jobs.isStale}>
        {selected.size > 0 || isAll ? (
          <Selection
            ids={selected}
            isAll={isAll}
            statuses={statuses}
            selectAll={selectMatching}
            clear={() => select(NONE)}
            start={start}
          />
        ) : (
          <>
            <SelectAll selectAll={selectMatching} />
            {jobs.isStale ? <span role="status">Searching</span> : <HeldChanges {...rows} />}
          </>
        )}
      </div>
      <div
        ref={list}
        class="job-rows"
        onPointerEnter={() => setPointedAt(true)}
        onPointerLeave={() => setPointedAt(false)}
      >
        {isEmpty && !jobs.isStale ? (
          <NoMatch filters={filters} set={show} data={data} />
        ) : data === null && error !== null ? null : (
          <JobRows
            isStale={jobs.isStale}
            jobs={rows.items}
            isLoading={rows.items.length === 0}
            gone={rows.gone}
            selected={mayOperate ? selected : null}
            isAll={isAll}
            select={select}
          />
        )}
        {/* Inside, so that no row arrives unseen while the pointer moves to a button. */}
        <ListEnd {...{ filters, hidden, jobs, rows, show }} />
      </div>
    </Page>
  )
}

/**
 * Each job is named with the state that its row shows, so the server leaves one alone that has changed since. The parts
 * follow the order of the rows, in which a child comes before the parent whose change would affect it.
 */
function selectionOf(jobs: readonly JobRowResponse[], filter: JobsFilter): Bulk['selection'] {
  const filterOf = (some: readonly JobRowResponse[]): JobsFilter => ({
    state: [...new Set(some.map(({ state }) => state))],
    ...filter,
    id: some.map(({ id }) => id),
  })
  const states = [...new Set(jobs.map(({ state }) => state))]
  const parts = states.map((state) => filterOf(jobs.filter((job) => job.state === state)))
  return { filter: filterOf(jobs), parts }
}

function show(next: JobFilters): void {
  const { query, hidden } = filtersToRoute(next)
  navigate(routeUrl('jobs', null, query), hidden)
}

/** How the rows differ from the fresh page. */
function HeldChanges({ added, gone }: Rows): VNode {
  const parts = [
    ...(added > 0 ? [`${pluralize(added, 'more job')} when the pointer leaves the list`] : []),
    ...(gone.size > 0 ? [`${gone.size} no longer matching`] : []),
  ]
  return <span class="faint">{parts.join(', ')}</span>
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
                , {data.position.order === 'newest' ? 'back' : 'up'} to <Moment at={until} />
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
  const [text, setText] = useDraft(filters.search)
  const seesPayloads = useValue(session)?.seesPayloads === true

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
