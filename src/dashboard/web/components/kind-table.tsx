import type { VNode } from 'preact'
import type { KindResponse } from '../../api-types/overview.ts'
import type { QueueResponse } from '../../api-types/queues.ts'
import { percentileText } from '../format/duration.ts'
import { percentText } from '../format/numbers.ts'
import { Glyph } from './glyph.tsx'
import { LimitSummary } from './limit-summary.tsx'
import { Table } from './table.tsx'
import type { Column } from './table.tsx'
import { Since } from './time.tsx'
import { Trend } from './trend.tsx'
import { Count, CountCell, ProblemTag } from './labels.tsx'
import { Link, NameLink } from './link.tsx'

interface KindTableProps {
  readonly kinds: readonly KindResponse[]
  readonly pausedQueues: readonly string[]
  /** Their limits are shown below their names. */
  readonly queues?: readonly Pick<QueueResponse, 'queue' | 'limits'>[] | undefined
  readonly isLoading: boolean
  /** All rows belong to one queue, which the page's heading names. */
  readonly isOneQueue?: boolean
  /** When sorted by a number, each row names its queue. Otherwise each queue is named once. */
  readonly isSorted?: boolean
  readonly sort?: (label: string) => Column['sort']
}

/** Statistics for each queue and kind. */
export function KindTable({ kinds, pausedQueues, isLoading, ...props }: KindTableProps): VNode {
  const { isSorted = false, isOneQueue = false, sort = () => undefined } = props
  const column = (label: string, className: string, title?: string): Column => ({
    label,
    className,
    ...(title === undefined ? {} : { title }),
    sort: sort(label),
  })
  const limitsOf = new Map(props.queues?.map(({ queue, limits }) => [queue, limits]))
  const hasPaused = kinds.some(({ paused }) => paused.value > 0)
  const hasSuspended = kinds.some(({ suspended }) => suspended.value > 0)
  return (
    <Table
      label="Queues"
      class="kinds"
      isLoading={isLoading}
      columns={[
        isOneQueue ? null : column('Queue', 'q'),
        column('Kind', 'k'),
        column('Due', 'n'),
        column('Oldest', 'n', 'How long the oldest due job has waited'),
        column('Running', 'n'),
        column('Retrying', 'n'),
        column('Scheduled', 'n'),
        hasPaused
          ? column('Paused', 'n', 'Jobs that called run.pause, or threw RateLimited')
          : null,
        hasSuspended ? column('Suspended', 'n', 'Waiting workflows') : null,
        column('Dead', 'n'),
        column('Completed/min', 'n', 'Completed runs per minute'),
        column('Failed', 'n', 'Percentage of runs that failed in the last hour'),
        column('Run p95', 'n', '95th percentile of run time in the last hour'),
        column('Last hour', 'sp', 'Completed runs in the last hour'),
      ]}
    >
      {kinds.map((kind, at) => {
        const isFirst = !isOneQueue && (isSorted || kinds[at - 1]?.queue !== kind.queue)
        const rows = isSorted ? 1 : countOf(kinds, at)
        const isPaused = pausedQueues.includes(kind.queue)
        return (
          <Row
            key={`${kind.queue}\n${kind.kind}`}
            {...{ kind, isPaused, hasPaused, hasSuspended }}
            limits={limitsOf.get(kind.queue)}
            rows={isFirst ? rows : 0}
          />
        )
      })}
    </Table>
  )
}

/** How many rows from this index on belong to the same queue. */
function countOf(kinds: readonly KindResponse[], from: number): number {
  const end = kinds.findIndex(({ queue }, at) => at > from && queue !== kinds[from]?.queue)
  return (end === -1 ? kinds.length : end) - from
}

interface RowProps {
  readonly kind: KindResponse
  readonly isPaused: boolean
  readonly limits: QueueResponse['limits']
  readonly hasPaused: boolean
  readonly hasSuspended: boolean
  /** How many rows the queue cell spans; 0 if an earlier row has it. */
  readonly rows: number
}

function Row({ kind, isPaused, limits, hasPaused, hasSuspended, rows }: RowProps): VNode {
  const hasNoWorker = kind.due.value > 0 && kind.workers === 0 && !isPaused
  return (
    <tr class={rows > 0 ? 'first' : ''}>
      {rows === 0 ? null : (
        <th scope="rowgroup" rowSpan={rows} class="q">
          <NameLink page="queues" of={kind.queue} />
          {isPaused ? (
            <span class="tag">
              <Glyph name="paused" /> paused
            </span>
          ) : null}
          <LimitSummary of={limits} />
        </th>
      )}
      <td class="k">
        <NameLink
          page="jobs"
          query={{ kind: kind.kind, queue: kind.queue }}
          isRow
          name={kind.kind}
        />
        {hasNoWorker ? <ProblemTag text="no worker" /> : null}
      </td>
      <td class={`n due ${hasNoWorker ? 'dead b' : ''} ${kind.due.value === 0 ? 'none' : ''}`}>
        <Count of={kind.due} />
      </td>
      <td class={`n old ${hasNoWorker ? 'dead' : 'dim'}`}>
        {kind.oldestDueAt === null ? null : <Since at={kind.oldestDueAt} />}
      </td>
      <CountCell class="n w" of={kind.running} />
      <CountCell class="n w" of={kind.retrying} />
      <CountCell class="n w" of={kind.scheduled} />
      {hasPaused ? <CountCell class="n w" of={kind.paused} /> : null}
      {hasSuspended ? <CountCell class="n w" of={kind.suspended} /> : null}
      <CountCell class="n w" of={kind.dead} />
      <CountCell class="n rate" of={Math.round(kind.perMinute.completed)} />
      <FailureRate of={kind.failedShare ?? 0} />
      <td class="n w dim">{kind.runMs === null ? null : percentileText(kind.runMs, 'p95')}</td>
      <td class="sp">
        <Link page="queues" of={kind.queue} query={{ kind: kind.kind }}>
          {kind.trend.length === 0 ? (
            'Charts'
          ) : (
            <Trend values={kind.trend} label={`Charts of ${kind.kind}`} />
          )}
        </Link>
      </td>
    </tr>
  )
}

/** The colour depends on the rate alone, so that a higher rate never looks less severe. */
function FailureRate({ of }: { of: number }): VNode {
  const tone = of >= 0.25 ? 'dead b' : of >= 0.05 ? 'retrying b' : ''
  return (
    <td class={`n fail ${tone}`}>{of === 0 ? <span class="faint">0</span> : percentText(of)}</td>
  )
}
