import type { VNode } from 'preact'
import { VERBS } from '../../components/bulk-verbs.ts'
import type { BulkVerb } from '../../components/bulk-verbs.ts'
import { CopyButton } from '../../components/copy-button.tsx'
import { useMayDelete } from '../../store/session.ts'
import { pluralize } from '../../format/numbers.ts'
import type { JobStatus } from '../../format/states.ts'

interface SelectionProps {
  readonly ids: ReadonlySet<string>
  /** All jobs that match the filter are selected, including those that are not shown. */
  readonly isAll: boolean
  /** Those of the selected jobs. Empty: they may have any. */
  readonly statuses: readonly JobStatus[]
  /** Null without a filter, which the server would refuse, and if a filter was dropped. */
  readonly selectAll: (() => void) | null
  readonly clear: () => void
  readonly start: (verb: BulkVerb) => void
}

const ORDER: readonly BulkVerb[] = [
  'Retry',
  'Acknowledge',
  'Signal',
  'Cancel',
  'Reschedule',
  'Delete',
]

/** The actions for the selected jobs. */
export function Selection({
  ids,
  isAll,
  statuses,
  selectAll,
  clear,
  start,
}: SelectionProps): VNode {
  const isSelected = (status: JobStatus): boolean =>
    statuses.length === 0 || statuses.includes(status)
  const mayDelete = useMayDelete()
  const isOffered = (verb: BulkVerb): boolean =>
    VERBS[verb].statuses.some(isSelected) && (verb !== 'Delete' || mayDelete)
  return (
    <div class="selection" role="group" aria-label="Selected jobs">
      <span role="status">
        {isAll ? 'All matching jobs are selected' : `${pluralize(ids.size, 'job')} selected`}
      </span>
      {ORDER.filter(isOffered).map((verb) => (
        <button
          key={verb}
          type="button"
          class={verb === 'Delete' ? 'danger' : ''}
          data-key={VERBS[verb].key}
          onClick={() => start(verb)}
        >
          {verb}
        </button>
      ))}
      {isAll ? null : <CopyButton text={[...ids].join('\n')} label="Copy ids" />}
      {isAll ? null : <SelectAll selectAll={selectAll} />}
      <button type="button" class="quiet" data-key="Escape" onClick={clear}>
        Clear
      </button>
    </div>
  )
}

export function SelectAll({ selectAll }: Pick<SelectionProps, 'selectAll'>): VNode | null {
  return selectAll === null ? null : (
    <button type="button" class="quiet select-all" data-key="a" onClick={selectAll}>
      Select all matching jobs
    </button>
  )
}
