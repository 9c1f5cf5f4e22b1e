import type { VNode } from 'preact'
import { MomentInput } from '../../components/moment-input.tsx'
import { pluralize } from '../../format/numbers.ts'
import { navigate } from '../../store/route.ts'
import type { HiddenParams } from '../../store/route.ts'
import type { JobFilters } from './job-filters.ts'
import { turnsFrom } from './paging.ts'
import { isPartial } from './use-jobs.ts'
import type { JobsState } from './use-jobs.ts'
import type { Rows } from './use-rows.ts'

interface ListEndProps {
  readonly filters: JobFilters
  readonly hidden: HiddenParams
  readonly jobs: JobsState
  readonly rows: Rows
  readonly show: (filters: JobFilters) => void
}

/** Shows the pagination controls, and how many jobs match if all are on this page. */
export function ListEnd({ filters, hidden, jobs, rows, show }: ListEndProps): VNode {
  const { data } = jobs.query
  const turns = data === null ? null : turnsFrom(data.position, rows)
  const newer = turns?.newer ?? null
  // A search that goes on to older jobs fills this page first.
  const isFilling = data?.position.order === 'newest' && isPartial(data)
  const older = isFilling ? null : (turns?.older ?? null)
  const count = rows.items.length - rows.gone.size + rows.added
  const isComplete = data?.next === null && filters.cursor === '' && !jobs.isStale

  function turnTo(cursor: string): void {
    // Until a page arrives, the rows are those of the previous one. A disabled button would lose the focus.
    if (jobs.isStale) return
    // The URL keeps a dropped filter, so that the next page names it too.
    const query = new URLSearchParams(location.search)
    query.delete('cursor')
    if (cursor !== '') query.set('cursor', cursor)
    navigate(`?${query.toString()}`, hidden)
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
          aria-disabled={jobs.isStale}
          onClick={() => turnTo(newer ?? '')}
        >
          {newer === null && !jobs.isStale ? 'Newest' : 'Newer'}
        </button>
      )}
      {older === null ? null : (
        <button
          type="button"
          data-key="]"
          aria-disabled={jobs.isStale}
          onClick={() => turnTo(older)}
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
