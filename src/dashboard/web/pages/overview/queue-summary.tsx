import type { VNode } from 'preact'
import { sum } from '../../../../core/numbers.ts'
import type { KindResponse, OverviewResponse } from '../../../api-types/overview.ts'
import type { CountResponse } from '../../../api-types/values.ts'
import { Glyph } from '../../components/glyph.tsx'
import { Count, Name } from '../../components/labels.tsx'
import { LimitSummary } from '../../components/limit-summary.tsx'
import { Link } from '../../components/link.tsx'
import { Table } from '../../components/table.tsx'
import { Since } from '../../components/time.tsx'
import type { GlyphName } from '../../format/states.ts'

const MAX_QUEUES = 12
const MAX_KINDS = 3

interface Status {
  readonly label: string
  readonly glyph: GlyphName
  readonly tone: string
  readonly applies: (kinds: readonly KindResponse[], isPaused: boolean) => boolean
}

/** The first status that applies is shown, and queues are sorted in this order. */
const STATUSES: readonly Status[] = [
  {
    label: 'No worker',
    glyph: 'warn',
    tone: 'dead',
    applies: (kinds, isPaused) =>
      !isPaused && kinds.some(({ due, workers }) => due.value > 0 && workers === 0),
  },
  { label: 'Paused', glyph: 'paused', tone: 'retrying', applies: (_kinds, isPaused) => isPaused },
  {
    label: 'Failing',
    glyph: 'retrying',
    tone: 'dead',
    applies: (kinds) => kinds.some(({ failsOften }) => failsOften),
  },
  {
    label: 'Active',
    glyph: 'running',
    tone: 'completed',
    applies: (kinds) =>
      kinds.some(({ due, running, perMinute }) => due.value + running + perMinute.completed > 0),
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
  const order = [...STATUSES, IDLE]
  const queues = [...kindsOf]
    .map(([queue, kinds]) => {
      const status = STATUSES.find(({ applies }) => applies(kinds, paused.has(queue))) ?? IDLE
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
              <Link page="queues" of={queue} isRow>
                <Name>{queue}</Name>
              </Link>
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
          <Link key={kind} page="jobs" query={{ kind, queue }}>
            <Name>{kind}</Name>
          </Link>
        ))}
        {kinds.length > MAX_KINDS ? <span class="faint">+{kinds.length - MAX_KINDS}</span> : null}
      </td>
      <td class="n backlog">
        <Count of={total(kinds.map(({ due }) => due))} />
      </td>
      <td class="n w dim">{oldest === undefined ? null : <Since at={oldest} />}</td>
      <td class="n w">
        <Count of={sum(kinds.map(({ running }) => running))} />
      </td>
      <td class="n w">
        <Count of={total(kinds.map(({ dead }) => dead))} />
      </td>
      <td class="n w">
        <Count of={Math.round(sum(kinds.map(({ perMinute }) => perMinute.completed)))} />
      </td>
    </>
  )
}

function total(counts: readonly CountResponse[]): CountResponse {
  return { value: sum(counts.map(({ value }) => value)), exact: counts.every(({ exact }) => exact) }
}
