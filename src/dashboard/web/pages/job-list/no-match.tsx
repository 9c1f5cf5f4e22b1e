import type { VNode } from 'preact'
import { activeFilters } from './job-filters.ts'
import type { JobFilters } from './job-filters.ts'

interface NoMatchProps {
  readonly filters: JobFilters
  readonly set: (filters: JobFilters) => void
  /** All jobs were searched. */
  readonly isSearchComplete: boolean
}

/** The empty state, with a button to remove each filter. */
export function NoMatch({ filters, set, isSearchComplete }: NoMatchProps): VNode {
  const active = activeFilters(filters)
  if (active.length === 0) {
    return (
      <p class="empty">
        There are no jobs yet. <code>mill.enqueue(kind, input)</code> adds one.
      </p>
    )
  }
  return (
    <div class="empty">
      <p>
        {isSearchComplete ? 'No job matches.' : 'No matches so far. Continue searching, or'}{' '}
        {isSearchComplete ? 'Remove a filter:' : 'remove a filter:'}
      </p>
      <p class="actions">
        {active.map(([text, without]) => (
          <button key={text} type="button" onClick={() => set(without)}>
            <bdi class="name">{text}</bdi> ×
          </button>
        ))}
      </p>
    </div>
  )
}
