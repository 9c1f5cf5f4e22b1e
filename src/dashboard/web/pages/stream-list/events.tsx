import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber } from '../../../../core/numbers.ts'
import type { EventsResponse, StreamResponse } from '../../../api-types/streams.ts'
import { Json } from '../../components/document.tsx'
import { Empty } from '../../components/table.tsx'
import { Moment } from '../../components/time.tsx'
import { useQuery } from '../../store/use-query.ts'
import { bytesText } from '../../format/numbers.ts'

const PAGE_SIZE = 50

/** The offsets above `after`, up to `last`. The offsets of a stream have no gaps. */
interface Range {
  readonly after: number
  readonly last: number
}

/** The events of a stream, newest first. Reading them changes no offset. */
export function Events({ of: { stream, head, events: kept } }: { of: StreamResponse }): VNode {
  const trimmed = head - kept
  const endingAt = (last: number): Range => ({ after: Math.max(trimmed, last - PAGE_SIZE), last })
  // Null: always the newest.
  const [range, setRange] = useState<Range | null>(null)
  const { after, last } = range ?? endingAt(head)
  const path = `streams/events?stream=${encodeURIComponent(stream)}&after=${after}`
  const { data } = useQuery<EventsResponse>(path)
  // The server skips trimmed events, and returns later ones instead.
  const events = (data?.events ?? []).filter(({ offset }) => offset <= last)
  const above = Math.max(trimmed, last)
  const newer = above < head ? { after: above, last: above + PAGE_SIZE } : null
  const hasOlder = after > trimmed
  return (
    <section>
      <h2>Events</h2>
      {data !== null && events.length === 0 ? (
        <Empty>There are no events here.</Empty>
      ) : (
        <ol class="events">
          {events.toReversed().map((event) => (
            <li key={event.offset}>
              <span class="n">{formatNumber(event.offset)}</span>
              <span class="faint">
                <Moment at={event.publishedAt} exact />
              </span>
              <EventData data={event.data} />
            </li>
          ))}
        </ol>
      )}
      <div class="list-end">
        <span class="dim">{hasOlder || trimmed === 0 ? null : 'Earlier events were trimmed.'}</span>
        {range === null ? null : (
          <button type="button" data-key="[" onClick={() => setRange(newer)}>
            {newer === null ? 'Newest' : 'Newer'}
          </button>
        )}
        {!hasOlder ? null : (
          <button type="button" data-key="]" onClick={() => setRange(endingAt(after))}>
            Older
          </button>
        )}
      </div>
    </section>
  )
}

/** One line that expands to the full data on click. */
function EventData({ data }: { data: EventsResponse['events'][number]['data'] }): VNode {
  const [isOpen, setOpen] = useState(false)
  if (data === null) return <span class="dim">not visible to you</span>
  if (data.text === null) return <span class="dim">{bytesText(data.bytes)}, too large to show</span>
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary data-row="">{data.text.slice(0, 400)}</summary>
      {isOpen ? <Json of={data} /> : null}
    </details>
  )
}
