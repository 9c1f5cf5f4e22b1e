import type { VNode } from 'preact'
import type { Rule } from '../../../../core/finding-rules.ts'
import { formatNumber } from '../../../../core/numbers.ts'
import type {
  ConsumerResponse,
  StreamResponse,
  StreamsResponse,
} from '../../../api-types/streams.ts'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { EmptyPage, Table } from '../../components/table.tsx'
import { Count, Name, ProblemTag } from '../../components/labels.tsx'
import { NameLink } from '../../components/link.tsx'
import { useQuery } from '../../store/use-query.ts'
import { Events } from './events.tsx'

/** The streams, with the lag of each consumer. */
export function StreamsPage({ route }: PageProps): VNode {
  const query = useQuery<StreamsResponse>('streams')
  const { data } = query
  const { of } = route
  const streams = (data?.streams ?? []).filter(({ stream }) => of === null || stream === of)
  const [one] = streams
  return (
    <Page
      title={of === null ? 'Streams' : `Stream ${of}`}
      heading={of === null ? 'Streams' : <bdi>{of}</bdi>}
      query={query}
      parent="Streams"
    >
      {data !== null && streams.length === 0 ? (
        <EmptyPage
          title={of === null ? 'No streams yet' : 'No such stream'}
          example="await mill.publish(stream, event)"
        >
          A stream is created by its first event:
        </EmptyPage>
      ) : (
        <Table
          label="Streams"
          class="streams kinds"
          isLoading={data === null}
          columns={[
            { label: 'Stream', className: 'q' },
            { label: 'Events', className: 'n w' },
            { label: 'Newest', className: 'n w', title: 'The offset of the newest event' },
            { label: 'Consumer', className: 'k' },
            { label: 'Offset', className: 'n w' },
            { label: 'Behind', className: 'n', title: 'Events that it has not read yet' },
            { label: 'Read by', className: 'w' },
          ]}
        >
          {streams.flatMap((stream) => rowsOf(stream))}
        </Table>
      )}
      {of === null || one === undefined ? null : <Events key={of} of={one} />}
    </Page>
  )
}

function rowsOf(stream: StreamResponse): readonly VNode[] {
  const consumers = stream.consumers.length === 0 ? [null] : stream.consumers
  return consumers.map((consumer, at) => (
    <tr key={`${stream.stream}\n${consumer?.as}`} class={at === 0 ? 'first' : ''}>
      {at === 0 ? <StreamCells stream={stream} rows={consumers.length} /> : null}
      {consumer === null ? (
        <td colSpan={4} class="k faint">
          No consumer
        </td>
      ) : (
        <ConsumerCells {...consumer} exact={stream.waiting.exact} />
      )}
    </tr>
  ))
}

function StreamCells({ stream, rows }: { stream: StreamResponse; rows: number }): VNode {
  const { waiting } = stream
  return (
    <>
      <th scope="rowgroup" rowSpan={rows} class="q">
        <NameLink page="streams" of={stream.stream} isRow />
        {waiting.value > 0 ? (
          <span class="tag faint" title="Published, and without an offset until a consumer reads">
            <Count of={waiting} /> more waiting
          </span>
        ) : null}
      </th>
      <td class="n w" rowSpan={rows}>
        {formatNumber(stream.events)}
      </td>
      <td class="n w" rowSpan={rows}>
        {formatNumber(stream.head)}
      </td>
    </>
  )
}

const PROBLEMS: Readonly<Partial<Record<string, string>>> = {
  'consumer-stopped': 'stopped',
  'consumer-behind': 'behind',
  'consumer-stuck': 'does not advance',
} satisfies Record<Extract<Rule, `consumer-${string}`>, string>

function ConsumerCells({
  as,
  offset,
  lag,
  holder,
  rule,
  exact,
}: ConsumerResponse & { readonly exact: boolean }): VNode {
  return (
    <>
      <td class="k">
        <Name>{as}</Name>
        {rule === null ? null : <ProblemTag text={PROBLEMS[rule] ?? rule} />}
      </td>
      <td class="n w">{formatNumber(offset)}</td>
      <td class={`n behind ${rule === null ? '' : 'dead b'}`}>
        <Count of={{ value: lag, exact }} />
      </td>
      <td class="w">
        {holder === null ? <span class="faint">no process</span> : <Name>{holder}</Name>}
      </td>
    </>
  )
}
