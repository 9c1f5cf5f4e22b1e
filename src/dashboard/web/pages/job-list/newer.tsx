import type { VNode } from 'preact'
import { pluralize } from '../../format/numbers.ts'
import type { JobsState } from './use-jobs.ts'

interface NewerProps {
  readonly jobs: JobsState
  readonly isInOrder: boolean
}

/** New jobs do not shift the rows. This line counts them, and offers a refresh. */
export function Newer({ jobs, isInOrder }: NewerProps): VNode {
  const { query, refetch, isStale } = jobs
  if (isStale) return <span role="status">Searching</span>
  const newer = query.data?.newer ?? 0
  const gone = query.data?.gone.size ?? 0
  if (newer > 0 || gone > 0) {
    const parts = [
      ...(newer > 0 ? [pluralize(newer, 'newer job')] : []),
      ...(gone > 0 ? [`${gone} no longer matching`] : []),
    ]
    return (
      <button type="button" class="quiet" onClick={refetch}>
        {parts.join(', ')}. Refresh the list
      </button>
    )
  }
  return <span class="faint">{isInOrder ? 'In the order in which workers take them' : ''}</span>
}
