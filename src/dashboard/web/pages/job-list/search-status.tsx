import type { VNode } from 'preact'
import { Moment } from '../../components/time.tsx'
import { pluralize } from '../../format/numbers.ts'
import type { JobsState } from './use-jobs.ts'

/** How the server understood the search, and how far a long one has got. */
export function SearchStatus({ jobs }: { readonly jobs: JobsState }): VNode | null {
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
