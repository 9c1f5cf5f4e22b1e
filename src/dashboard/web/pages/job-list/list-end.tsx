import type { VNode } from 'preact'
import { MomentInput } from '../../components/moment-input.tsx'
import { pluralize } from '../../format/numbers.ts'
import { navigate } from '../../store/route.ts'
import type { HiddenParams } from '../../store/route.ts'
import type { JobFilters } from './job-filters.ts'
import { isPartial } from './use-jobs.ts'
import type { JobsState } from './use-jobs.ts'

interface ListEndProps {
  readonly filters: JobFilters
  readonly hidden: HiddenParams
  readonly jobs: JobsState
  /** How many jobs of this page match. */
  readonly count: number
  readonly show: (filters: JobFilters) => void
}

/** Shows the pagination controls, and how many jobs match if all are on this page. */
export function ListEnd({ filters, hidden, jobs, count, show }: ListEndProps): VNode {
  const { data } = jobs.query
  const { trail = [] } = hidden
  const older = data === null || isPartial(data) ? null : data.next
  const isComplete = data?.next === null && filters.cursor === '' && !jobs.isStale

  function turnTo(cursor: string, newer: readonly string[]): void {
    // The URL keeps a dropped filter, so that the next page names it too.
    const query = new URLSearchParams(location.search)
    query.delete('cursor')
    if (cursor !== '') query.set('cursor', cursor)
    navigate(`?${query.toString()}`, { ...hidden, trail: newer })
    scrollTo(0, 0)
  }

  function goTo(at: number | null): void {
    const from = at === null ? '' : new Date(at).toISOString()
    if (from !== filters.from) show({ ...filters, cursor: '', from })
  }

  return (
    <div class="list-end">
      <span class="dim">
        {isComplete && count > 0
          ? `${pluralize(count, 'job')} ${count === 1 ? 'matches' : 'match'}.`
          : null}
      </span>
      {filters.cursor === '' ? null : (
        <button
          type="button"
          data-key="["
          onClick={() => turnTo(trail.at(-1) ?? '', trail.slice(0, -1))}
        >
          {trail.length === 0 ? 'Newest' : 'Newer'}
        </button>
      )}
      {older === null ? null : (
        <button
          type="button"
          data-key="]"
          // Until the page arrives, `older` is that of the previous one. A disabled button would lose the focus.
          aria-disabled={jobs.isStale}
          onClick={() => {
            if (!jobs.isStale) turnTo(older, [...trail, filters.cursor])
          }}
        >
          Older
        </button>
      )}
      <MomentInput
        label="Go to"
        at={filters.from === '' ? null : Date.parse(filters.from)}
        set={goTo}
      />
    </div>
  )
}
