import type { VNode } from 'preact'
import type { FailureResponse } from '../../../api-types/overview.ts'
import { showBulkDialog } from '../../components/bulk-dialog.tsx'
import { Moment } from '../../components/time.tsx'
import { TrendBars } from '../../components/trend.tsx'
import { Name, CountCell } from '../../components/labels.tsx'
import { Link } from '../../components/link.tsx'
import { useMayDelete, useMayOperate } from '../../store/session.ts'
import { pluralize } from '../../format/numbers.ts'
import { ErrorFields } from '../../components/error-text.tsx'
import { errorLine } from '../../format/errors.ts'

interface FailureRowProps {
  readonly group: FailureResponse
  /** False: only the newest failures were counted, and the group may have more. */
  readonly isComplete: boolean
  /** The start of the period. Jobs that died earlier are not shown, so no action may change them. */
  readonly from: string
  readonly isOpen: boolean
  readonly toggle: () => void
}

/** One kind and error. When expanded, it shows the state of its jobs and offers to retry the dead ones. */
export function FailureRow({ group, isComplete, from, isOpen, toggle }: FailureRowProps): VNode {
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
        <CountCell class="n b" of={{ value: runs, exact: isComplete }} />
        <CountCell class="n w" of={{ value: dead, exact: isComplete }} />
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
            <Detail {...group} isComplete={isComplete} from={from} />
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
  from,
}: FailureResponse & Pick<FailureRowProps, 'isComplete' | 'from'>): VNode {
  const mayOperate = useMayOperate()
  const mayDelete = useMayDelete()
  const text = errorLine(error)
  const deadJobs = {
    selection: { filter: { state: ['dead'], kind: [kind], error, finishedAfter: from } },
    description: `Dead jobs of kind ${kind} with the error ${text}. Only those of the chosen period.`,
  } as const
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
          <>
            <button
              type="button"
              class="main"
              data-key="r"
              onClick={() => showBulkDialog({ ...deadJobs, verb: 'Retry' })}
            >
              Retry {isComplete ? pluralize(dead, 'dead job') : 'all dead jobs with this error'}
            </button>

            <button
              type="button"
              onClick={() => showBulkDialog({ ...deadJobs, verb: 'Acknowledge' })}
            >
              Acknowledge dead jobs
            </button>
            {mayDelete ? (
              <button
                type="button"
                class="danger"
                onClick={() => showBulkDialog({ ...deadJobs, verb: 'Delete' })}
              >
                Delete dead jobs
              </button>
            ) : null}
          </>
        ) : null}
        {dead > 0 ? (
          <Link page="jobs" query={{ state: 'dead', kind, ended: from }} hidden={{ error }}>
            Show the dead jobs
          </Link>
        ) : null}
        <Link page="jobs" of={example}>
          Open an example
        </Link>
      </div>
    </>
  )
}
