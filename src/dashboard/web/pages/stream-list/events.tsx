import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber } from '../../../../core/numbers.ts'
import type { EventsResponse } from '../../../api-types/streams.ts'
import { Json } from '../../components/document.tsx'
import { Empty } from '../../components/table.tsx'
import { Moment } from '../../components/time.tsx'
import { useQuery } from '../../store/use-query.ts'
import { bytesText } from '../../format/numbers.ts'

const PAGE_SIZE = 50

/** The events of a stream, newest first. Reading them changes no offset. */
export function Events({ stream, head }: { stream: string; head: number }): VNode {
  // Null: always the newest.
  const [after, setAfter] = useState<number | null>(null)
  const from = after ?? Math.max(0, head - PAGE_SIZE)
  const path = `streams/events?stream=${encodeURIComponent(stream)}&after=${from}`
  const { data } = useQuery<EventsResponse>(path)
  const events = data?.events ?? []
  return (
    <section>
      <h2>Events</h2>
      {data !== null && events.length === 0 ? (
        <Empty>There are no events here. Older ones may have been trimmed.</Empty>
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
        <span />
        {after === null ? null : (
          <button
            type="button"
            data-key="["
            onClick={() => setAfter(from + PAGE_SIZE >= head ? null : from + PAGE_SIZE)}
          >
            Newer
          </button>
        )}
        {from === 0 ? null : (
          <button
            type="button"
            data-key="]"
            onClick={() => setAfter(Math.max(0, from - PAGE_SIZE))}
          >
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
