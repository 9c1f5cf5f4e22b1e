import type { VNode } from 'preact'
import { Glyph } from '../../components/glyph.tsx'
import { EmptyPage } from '../../components/table.tsx'
import { pluralize } from '../../format/numbers.ts'
import { session } from '../../store/session.ts'
import { useValue } from '../../store/value.ts'
import { Chip } from './filters.tsx'
import { activeFilters } from './job-filters.ts'
import type { JobFilters } from './job-filters.ts'
import type { Jobs } from './use-jobs.ts'

interface NoMatchProps {
  readonly filters: JobFilters
  readonly set: (filters: JobFilters) => void
  readonly data: Jobs
}

const HINTS = {
  id: 'The job may have been deleted, by hand or after its retention.',
  field: 'The name and the whole value must match, including case.',
  json: 'Each value must match exactly: 7 is not "7".',
  text: 'A key must be complete.',
} as const

/** The empty state: what was searched, why a job may be missing, and a button to remove each filter. */
export function NoMatch({ filters, set, data }: NoMatchProps): VNode {
  const seesPayloads = useValue(session)?.seesPayloads === true
  const active = activeFilters(filters)
  if (active.length === 0 && filters.cursor === '' && data.next === null) {
    return (
      <EmptyPage title="There are no jobs yet" example="await mill.enqueue(kind, input)">
        Jobs appear here as soon as they are enqueued.
      </EmptyPage>
    )
  }
  const type = data.search?.type
  const isComplete = data.next === null
  const isFirstPage = filters.cursor === ''
  const { order, cursor } = data.position
  const side = order === 'newest' ? 'older' : 'newer'
  const title = cursor === '' ? 'No job matches.' : `No ${side} job matches.`
  const searched = data.looked?.count ?? 0
  return (
    <div class="empty">
      <Glyph name="find" />
      <h2>{isComplete ? title : 'No match so far.'}</h2>
      {!isComplete || !isFirstPage || type === undefined ? null : (
        <p>
          {type === 'id'
            ? ''
            : `Searched ${pluralize(searched, 'job')}. Hidden values never match. `}
          {HINTS[type]}
        </p>
      )}
      <p class="actions">
        {type === 'id' && seesPayloads ? (
          <button
            type="button"
            class="main"
            onClick={() => set({ ...filters, search: `text: ${filters.search}` })}
          >
            Search keys and inputs for it
          </button>
        ) : null}
        {active.map((filter) => (
          <Chip key={filter.name} {...filter} set={set} />
        ))}
      </p>
    </div>
  )
}
