import type { VNode } from 'preact'
import { someText } from '../../format/numbers.ts'
import type { JobsState } from './use-jobs.ts'

interface NewerProps {
  readonly jobs: JobsState
  readonly isInOrder: boolean
}

/** New jobs do not shift the rows. This line counts them, and offers a refresh. */
export function Newer({ jobs, isInOrder }: NewerProps): VNode {
  const { look, again, isOld } = jobs
  if (isOld) return <span role="status">Searching</span>
  const newer = look.data?.newer ?? 0
  const gone = look.data?.gone.size ?? 0
  if (newer > 0 || gone > 0) {
    const parts = [
      ...(newer > 0 ? [someText(newer, 'newer job')] : []),
      ...(gone > 0 ? [`${gone} no longer matching`] : []),
    ]
    return (
      <button type="button" class="quiet" onClick={again}>
        {parts.join(', ')}. Refresh the list
      </button>
    )
  }
  return <span class="faint">{isInOrder ? 'In the order in which workers take them' : ''}</span>
}
