import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { BulkDialog } from '../../components/bulk-dialog.tsx'
import type { BulkVerb } from '../../components/bulk-verbs.ts'
import { navigate } from '../../store/route.ts'
import { useMayOperate } from '../../store/session.ts'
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
import { Newer } from './newer.tsx'
import { NoMatch } from './no-match.tsx'
import { Selection, SelectAll } from './selection.tsx'
import { isInClaimOrder, useJobs } from './use-jobs.ts'
import { EnqueueButton } from '../../components/enqueue-dialog.tsx'
import { SearchBox } from './search-box.tsx'
import { SearchStatus } from './search-status.tsx'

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
    <Page
      title="Jobs"
      beside={<EnqueueButton kind={filters.kind} />}
      query={jobs.query}
      refetch={jobs.refetch}
    >
      <SearchBox filters={filters} set={show} repeat={jobs.refetch} />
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
            jobs.refetch()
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
