import { Fragment } from 'preact'
import type { VNode } from 'preact'
import { drainText, perMinuteText, runTimeText } from '../../../../core/format/trend-text.ts'
import { sum } from '../../../../core/numbers.ts'
import type { TrendResponse, TrendsResponse } from '../../../api-types/overview.ts'
import { Glyph } from '../../components/glyph.tsx'
import { Count, CountCell } from '../../components/labels.tsx'
import { LimitSummary } from '../../components/limit-summary.tsx'
import { Link, NameLink } from '../../components/link.tsx'
import { Table } from '../../components/table.tsx'
import type { Column } from '../../components/table.tsx'
import { Since } from '../../components/time.tsx'
import { sumCounts } from '../../format/numbers.ts'
import { isAtLimit, rankOf, statusOf } from './queue-status.ts'
import type { QueueFacts } from './queue-status.ts'
import { QueueWaits } from './queue-waits.tsx'

const MAX_QUEUES = 12
const MAX_KINDS = 2

const COMPARED = 'in the last three minutes, and in the older half of the last hour'

const COLUMNS: readonly Column[] = [
  { label: 'Queue' },
  { label: 'Status' },
  { label: 'Kinds' },
  { label: 'Due', className: 'n' },
  { label: 'Oldest', className: 'n', title: 'How long the oldest due job has waited' },
  { label: 'Not due', className: 'n', title: 'Unfinished jobs that are neither due nor running' },
  { label: 'Running', className: 'n' },
  { label: 'Dead', className: 'n' },
  { label: 'Completed/min', className: 'n' },
  { label: 'Arrivals/min', className: 'n', title: `Jobs enqueued per minute ${COMPARED}` },
  { label: 'Run time', className: 'n', title: `The mean run time ${COMPARED}` },
]

/** One row for each queue, null while loading. The page Queues has the figures of each kind. */
export function QueueSummary({ of }: { of: readonly QueueFacts[] | null }): VNode {
  const all = of ?? []
  const shown = all
    .toSorted((one, other) => rankOf(one) - rankOf(other))
    .slice(0, MAX_QUEUES)
    // The rank decides which queues are shown. Rows keep their positions when it changes.
    .toSorted((one, other) => one.queue.localeCompare(other.queue))
  return (
    <section>
      <div class="h">
        <h2>Queues</h2>
        <Link page="queues">
          {all.length > MAX_QUEUES ? `Show all ${all.length} queues` : 'Show details'}
        </Link>
      </div>
      <Table label="Queues" class="queue-summary" isLoading={of === null} columns={COLUMNS}>
        {shown.map((queue) => (
          <Fragment key={queue.queue}>
            <QueueRow of={queue} />
            <UnusualKinds of={queue} />
          </Fragment>
        ))}
      </Table>
    </section>
  )
}

function QueueRow({ of }: { of: QueueFacts }): VNode {
  const { queue, kinds, waits, limits, summary, oldestDueAt } = of
  const notDue = [
    ...kinds.flatMap((kind) => [kind.retrying, kind.scheduled, kind.paused, kind.suspended]),
    ...waits.flatMap(({ reason, jobs }) => (reason === 'expired' ? jobs : [])),
  ]
  const { label, glyph, tone } = statusOf(of)
  // The estimate assumes that the runs complete.
  const drainTime = isAtLimit(of) && tone !== 'dead' ? summary?.drainTime : undefined
  return (
    <tr>
      <th scope="row">
        <NameLink page="queues" of={queue} isRow />
        <LimitSummary of={limits} />
      </th>
      <td>
        <span class={`state ${tone}`}>
          <Glyph name={glyph} tone="" /> {label}
        </span>
        {drainTime === undefined ? null : (
          <div class="earlier" title="If no job is added">
            {drainText(drainTime)}
          </div>
        )}
        <QueueWaits of={waits} />
      </td>
      <td class="kind-links">
        {kinds.slice(0, MAX_KINDS).map(({ kind }) => (
          <NameLink key={kind} page="jobs" query={{ kind, queue }} name={kind} />
        ))}
        {kinds.length > MAX_KINDS ? <span class="faint">+{kinds.length - MAX_KINDS}</span> : null}
      </td>
      <CountCell class="n backlog" of={sumCounts(kinds.map(({ due }) => due))} />
      <td class="n dim" data-label="oldest">
        {oldestDueAt === undefined ? null : <Since at={oldestDueAt} />}
      </td>
      <CountCell class="n w" of={sumCounts(notDue)} />
      <td class="n" data-label="running">
        <Count of={sum(kinds.map(({ running }) => running))} />
      </td>
      <td class="n" data-label="dead">
        <Count of={sumCounts(kinds.map(({ dead }) => dead))} />
      </td>
      <CountCell
        class="n w"
        of={Math.round(sum(kinds.map(({ perMinute }) => perMinute.completed)))}
      />
      <TrendCells of={summary} />
    </tr>
  )
}

/** The other kinds of a queue would hide a change in one of them. */
function UnusualKinds({ of: { queue, kinds, summary } }: { of: QueueFacts }): VNode | null {
  if (summary === undefined || kinds.length === 1) return null
  return (
    <>
      {summary.unusualKinds.map((each) => (
        <tr key={each.kind} class="unusual-kind">
          <td class="w" colSpan={2} />
          <th scope="row" colSpan={7}>
            of which <NameLink page="jobs" query={{ kind: each.kind, queue }} name={each.kind} />
          </th>
          <TrendCells of={each} />
        </tr>
      ))}
    </>
  )
}

function TrendCells({ of }: { of: TrendsResponse | undefined }): VNode {
  return (
    <>
      <td class="n arrivals">
        {of?.arrivals === null ? (
          <span class="faint" title="Jobs from SQL and hooks are not counted as arrivals.">
            not counted
          </span>
        ) : (
          <Compared of={of?.arrivals} format={perMinuteText} />
        )}
      </td>
      <td class="n run-time">
        <Compared of={of?.runMs} format={runTimeText} />
      </td>
    </>
  )
}

interface ComparedProps {
  readonly of: TrendResponse | undefined
  readonly format: (value: number) => string
}

function Compared({ of, format }: ComparedProps): VNode | null {
  if (of === undefined || (of.now ?? of.earlier) === null) return null
  const { now, earlier, isUnusual } = of
  const text = now === null ? '–' : format(now)
  return (
    <>
      {isUnusual ? (
        <mark class="retrying">
          {(now ?? 0) > (earlier ?? 0) ? '↑' : '↓'} {text}
        </mark>
      ) : (
        <span class={(now ?? 0) === 0 ? 'faint' : ''}>{text}</span>
      )}
      {earlier === null ? null : <span class="earlier"> (was {format(earlier)})</span>}
    </>
  )
}
