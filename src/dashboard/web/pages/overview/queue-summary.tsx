import type { VNode } from 'preact'
import { sum } from '../../../../core/numbers.ts'
import type { KindResponse, OverviewResponse } from '../../../api-types/overview.ts'
import { Glyph } from '../../components/glyph.tsx'
import { CountCell } from '../../components/labels.tsx'
import { LimitSummary } from '../../components/limit-summary.tsx'
import { Link, NameLink } from '../../components/link.tsx'
import { Table } from '../../components/table.tsx'
import { Since } from '../../components/time.tsx'
import type { GlyphName } from '../../format/states.ts'
import { heldQueues } from './stopped-queues.tsx'
import { sumCounts } from '../../format/numbers.ts'

const MAX_QUEUES = 12
const MAX_KINDS = 3

interface Status {
  readonly label: string
  readonly glyph: GlyphName
  readonly tone: string
  readonly applies: (queue: QueueFacts) => boolean
}

interface QueueFacts {
  readonly kinds: readonly KindResponse[]
  readonly isPaused: boolean
  readonly isHeld: boolean
}

const isUnhandled = ({ due, workers }: KindResponse): boolean => due.value > 0 && workers === 0

/** The first status that applies is shown. Those that come first are kept if there are too many queues. */
const STATUSES: readonly Status[] = [
  { label: 'Paused', glyph: 'paused', tone: 'retrying', applies: ({ isPaused }) => isPaused },
  { label: 'On hold', glyph: 'scheduled', tone: 'retrying', applies: ({ isHeld }) => isHeld },
  {
    label: 'No worker',
    glyph: 'warn',
    tone: 'dead',
    applies: ({ kinds }) => kinds.some(isUnhandled) && kinds.every(({ workers }) => workers === 0),
  },
  {
    label: 'Unhandled kind',
    glyph: 'warn',
    tone: 'dead',
    applies: ({ kinds }) => kinds.some(isUnhandled),
  },
  {
    label: 'Failing',
    glyph: 'retrying',
    tone: 'dead',
    applies: ({ kinds }) => kinds.some(({ failsOften }) => failsOften),
  },
  {
    label: 'Active',
    glyph: 'completed',
    tone: 'completed',
    applies: ({ kinds }) => kinds.some(({ perMinute }) => perMinute.completed > 0),
  },
  // These are not green: no run has completed lately.
  {
    label: 'Running',
    glyph: 'running',
    tone: 'running',
    applies: ({ kinds }) => kinds.some(({ running }) => running > 0),
  },
  {
    label: 'Waiting',
    glyph: 'due',
    tone: '',
    applies: ({ kinds }) => kinds.some(({ due }) => due.value > 0),
  },
]
const IDLE: Status = { label: 'Idle', glyph: 'due', tone: '', applies: () => true }

/** One row for each queue. The page Queues has the figures of each kind. */
export function QueueSummary({ of }: { of: OverviewResponse | null }): VNode {
  const kindsOf = new Map<string, KindResponse[]>(of?.pausedQueues.map((queue) => [queue, []]))
  for (const kind of of?.kinds ?? []) {
    const kinds = kindsOf.get(kind.queue) ?? []
    kinds.push(kind)
    kindsOf.set(kind.queue, kinds)
  }
  const paused = new Set(of?.pausedQueues)
  const held = new Set(heldQueues(of))
  const order = [...STATUSES, IDLE]
  const queues = [...kindsOf]
    .map(([queue, kinds]) => {
      const facts = { kinds, isPaused: paused.has(queue), isHeld: held.has(queue) }
      const status = STATUSES.find(({ applies }) => applies(facts)) ?? IDLE
      return { queue, kinds, status }
    })
    .toSorted((one, other) => order.indexOf(one.status) - order.indexOf(other.status))
    .slice(0, MAX_QUEUES)
    // The status decides which queues are shown. Rows keep their positions when it changes.
    .toSorted((one, other) => one.queue.localeCompare(other.queue))
  return (
    <section>
      <div class="h">
        <h2>Queues</h2>
        <Link page="queues">
          {kindsOf.size > MAX_QUEUES ? `Show all ${kindsOf.size} queues` : 'Show details'}
        </Link>
      </div>
      <Table
        label="Queues"
        class="queue-summary"
        isLoading={of === null}
        columns={[
          { label: 'Queue' },
          { label: 'Status' },
          { label: 'Kinds' },
          { label: 'Due', className: 'n' },
          { label: 'Oldest', className: 'n', title: 'How long the oldest due job has waited' },
          { label: 'Running', className: 'n' },
          { label: 'Dead', className: 'n' },
          { label: 'Completed/min', className: 'n' },
        ]}
      >
        {queues.map(({ queue, kinds, status }) => (
          <tr key={queue}>
            <th scope="row">
              <NameLink page="queues" of={queue} isRow />
              <LimitSummary of={of?.limitedQueues?.find((each) => each.queue === queue)?.limits} />
            </th>
            <td>
              <span class={`state ${status.tone}`}>
                <Glyph name={status.glyph} tone="" /> {status.label}
              </span>
            </td>
            <KindCells kinds={kinds} />
          </tr>
        ))}
      </Table>
    </section>
  )
}

function KindCells({ kinds }: { kinds: readonly KindResponse[] }): VNode {
  const [oldest] = kinds.flatMap(({ oldestDueAt }) => oldestDueAt ?? []).toSorted()
  return (
    <>
      <td class="kind-links">
        {kinds.slice(0, MAX_KINDS).map(({ kind, queue }) => (
          <NameLink key={kind} page="jobs" query={{ kind, queue }} name={kind} />
        ))}
        {kinds.length > MAX_KINDS ? <span class="faint">+{kinds.length - MAX_KINDS}</span> : null}
      </td>
      <CountCell class="n backlog" of={sumCounts(kinds.map(({ due }) => due))} />
      <td class="n w dim">{oldest === undefined ? null : <Since at={oldest} />}</td>
      <CountCell class="n w" of={sum(kinds.map(({ running }) => running))} />
      <CountCell class="n w" of={sumCounts(kinds.map(({ dead }) => dead))} />
      <CountCell
        class="n w"
        of={Math.round(sum(kinds.map(({ perMinute }) => perMinute.completed)))}
      />
    </>
  )
}
