import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber } from '../../../../core/numbers.ts'
import type { FailureResponse } from '../../../api-types/overview.ts'
import { BulkDialog, showBulkDialog } from '../../components/bulk-dialog.tsx'
import { Moment } from '../../components/time.tsx'
import { TrendBars } from '../../components/trend.tsx'
import { Name, CountCell } from '../../components/labels.tsx'
import { Link } from '../../components/link.tsx'
import { useMayOperate } from '../../store/session.ts'
import { pluralize } from '../../format/numbers.ts'
import { ErrorFields } from '../../components/error-text.tsx'
import { errorLine } from '../../format/errors.ts'

interface FailureRowProps {
  readonly group: FailureResponse
  /** False: only the newest failures were counted, and the group may have more. */
  readonly isComplete: boolean
  readonly isOpen: boolean
  readonly toggle: () => void
}

/** One kind and error. When expanded, it shows the state of its jobs and offers to retry the dead ones. */
export function FailureRow({ group, isComplete, isOpen, toggle }: FailureRowProps): VNode {
  const { kind, error, runs, dead } = group
  return (
    <>
      <tr class={isOpen ? 'opened' : ''}>
        <td class="k">
          <Name>{kind}</Name>
        </td>
        <td class="err">
          <button type="button" class="opens" aria-expanded={isOpen} data-row="" onClick={toggle}>
            <span class="line-of-error">
              <ErrorFields of={error} />
              {error.name}: {error.message}
            </span>
          </button>
        </td>
        <td class="n b">{formatNumber(runs)}</td>
        <CountCell class="n w" of={dead} />
        <td class="w">
          <Moment at={group.firstAt} />
        </td>
        <td class="w">
          <Moment at={group.lastAt} />
        </td>
        <td class="w">
          <TrendBars values={group.trend} label={`Failed runs of ${kind} over time`} />
        </td>
      </tr>
      {isOpen ? (
        <tr class="detail">
          <td colSpan={7}>
            <Detail {...group} isComplete={isComplete} />
          </td>
        </tr>
      ) : null}
    </>
  )
}

function Detail({
  kind,
  error,
  dead,
  retrying,
  frame,
  example,
  isComplete,
}: FailureResponse & { isComplete: boolean }): VNode {
  const [isRetrying, setRetrying] = useState(false)
  const mayOperate = useMayOperate()
  const text = errorLine(error)
  return (
    <>
      <pre class="wrap" tabIndex={0}>
        {text}
        {frame === null ? '' : `\n    ${frame.trim()}`}
      </pre>
      <div class="actions">
        <span class="job-states">
          {isComplete ? '' : 'Among the newest failures: '}
          {dead === 0
            ? 'No job is dead.'
            : `${pluralize(dead, 'job')} ${dead === 1 ? 'is' : 'are'} dead.`}
          {retrying === 0 ? '' : ` ${pluralize(retrying, 'job')} will be retried automatically.`}
        </span>
        {mayOperate && dead > 0 ? (
          <button type="button" class="main" data-key="r" onClick={() => setRetrying(true)}>
            Retry {isComplete ? pluralize(dead, 'dead job') : 'all dead jobs with this error'}
          </button>
        ) : null}
        {mayOperate && dead > 0 ? (
          <button
            type="button"
            class="danger"
            onClick={() =>
              showBulkDialog({
                verb: 'Delete',
                selection: { filter: { state: ['dead'], kind: [kind], error } },
                description: `Dead jobs of kind ${kind} with the error ${text}.`,
              })
            }
          >
            Delete dead jobs
          </button>
        ) : null}
        {dead > 0 ? (
          <Link page="jobs" query={{ state: 'dead', kind }} hidden={{ error }}>
            Show the dead jobs
          </Link>
        ) : null}
        <Link page="jobs" of={example}>
          Open an example
        </Link>
      </div>
      {isRetrying ? (
        <BulkDialog
          verb="Retry"
          selection={{ filter: { state: ['dead'], kind: [kind], error } }}
          description={`Dead jobs of kind ${kind} with the error ${text}.`}
          close={() => setRetrying(false)}
        />
      ) : null}
    </>
  )
}
