import type { VNode } from 'preact'
import { formatNumber } from '../../../../core/numbers.ts'
import { MomentInput } from '../../components/moment-input.tsx'
import { Moment } from '../../components/time.tsx'
import { pluralize } from '../../format/numbers.ts'
import { activeFilters } from './job-filters.ts'
import type { JobFilters } from './job-filters.ts'
import { isPartial } from './use-jobs.ts'
import type { Jobs, JobsState } from './use-jobs.ts'

interface ListEndProps {
  readonly filters: JobFilters
  readonly jobs: JobsState
  readonly data: Jobs
  /** The cursors of the newer pages. */
  readonly trail: readonly string[]
  readonly show: (filters: JobFilters, trail?: readonly string[]) => void
}

/** Shows how many jobs match, and the pagination controls. */
export function ListEnd({ filters, jobs, data, trail, show }: ListEndProps): VNode {
  const { next, looked, items } = data
  const isComplete =
    next === null && filters.cursor === '' && filters.from === '' && items.length > 0
  const isFiltered = activeFilters(filters).length > 0
  return (
    <div class="list-end">
      <span class="dim">
        {isComplete ? (
          `${pluralize(items.length, 'job')} ${items.length === 1 ? 'matches' : 'match'}.`
        ) : looked === null || !isFiltered || isPartial(data) || items.length === 0 ? null : (
          <>
            {formatNumber(items.length)} of {formatNumber(looked.count)} jobs match
            {looked.until === null ? null : (
              <>
                , back to <Moment at={looked.until} />
              </>
            )}
            .
          </>
        )}
      </span>
      {filters.cursor === '' ? null : (
        <button
          type="button"
          data-key="["
          onClick={() => show({ ...filters, cursor: trail.at(-1) ?? '' }, trail.slice(0, -1))}
        >
          {trail.length === 0 ? 'Newest' : 'Newer'}
        </button>
      )}
      {next === null || isPartial(data) ? null : (
        <button
          type="button"
          data-key="]"
          // Until the page arrives, `next` is that of the previous one. A disabled button would lose the focus.
          aria-disabled={jobs.isStale}
          onClick={() => {
            if (!jobs.isStale) show({ ...filters, cursor: next }, [...trail, filters.cursor])
          }}
        >
          Older
        </button>
      )}
      <MomentInput
        label="Go to"
        at={filters.from === '' ? null : Date.parse(filters.from)}
        set={(at) =>
          show({ ...filters, cursor: '', from: at === null ? '' : new Date(at).toISOString() })
        }
      />
    </div>
  )
}
