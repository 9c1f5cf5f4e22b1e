import type { VNode } from 'preact'
import { CopyButton } from '../../components/copy-button.tsx'
import type { BulkVerb } from '../../components/bulk-dialog.tsx'
import { pluralize } from '../../format/numbers.ts'

interface SelectionProps {
  readonly ids: ReadonlySet<string>
  /** All jobs that match the filter are selected, including those that are not shown. */
  readonly isAll: boolean
  /** False for suspended jobs, which keep their time. */
  readonly canReschedule: boolean
  readonly selectAll: () => void
  readonly clear: () => void
  readonly start: (verb: BulkVerb) => void
}

const VERBS = [
  ['Retry', 'r'],
  ['Cancel', 'c'],
  ['Reschedule', undefined],
] as const

/** The actions for the selected jobs. */
export function Selection({
  ids,
  isAll,
  canReschedule,
  selectAll,
  clear,
  start,
}: SelectionProps): VNode {
  return (
    <div class="selection" role="group" aria-label="Selected jobs">
      <span role="status">
        {isAll ? 'All matching jobs are selected' : `${pluralize(ids.size, 'job')} selected`}
      </span>
      {VERBS.filter(([verb]) => canReschedule || verb !== 'Reschedule').map(([verb, key]) => (
        <button key={verb} type="button" data-key={key} onClick={() => start(verb)}>
          {verb}
        </button>
      ))}
      {isAll ? null : <CopyButton text={[...ids].join('\n')} label="Copy ids" />}
      {isAll ? null : (
        <button type="button" class="quiet" onClick={selectAll}>
          Select all matching jobs
        </button>
      )}
      <button type="button" class="quiet" data-key="Escape" onClick={clear}>
        Clear
      </button>
    </div>
  )
}
