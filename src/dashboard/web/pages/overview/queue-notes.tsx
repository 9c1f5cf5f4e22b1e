import type { VNode } from 'preact'
import { formatNames } from '../../../../core/format/quantities.ts'
import type { QueueNoteResponse } from '../../../api-types/overview.ts'
import { Glyph } from '../../components/glyph.tsx'
import { Link, NameLink } from '../../components/link.tsx'
import { distanceText } from '../../format/duration.ts'
import { countText } from '../../format/numbers.ts'
import { noteHeading } from '../../format/queue-notes.ts'

const MAX_NAMES = 5
const MAX_WAITS = 3

/** The queues whose jobs wait for a pause, a hold or a limit. */
export function QueueNotes({ of }: { of: readonly QueueNoteResponse[] }): VNode | null {
  if (of.length === 0) return null
  const stopped = of.filter(({ state }) => state !== 'limit')
  const waiting = of.filter((note) => note.state === 'limit')
  return (
    <div class="card stopped-queues">
      {[...Map.groupBy(stopped, ({ state }) => state)].map(([state, notes]) => (
        <p key={state}>
          <Glyph name="paused" tone="retrying" />
          <b>{noteHeading(state, notes.length)}:</b>
          {notes.slice(0, MAX_NAMES).map(({ queue }) => (
            <NameLink key={queue} page="queues" of={queue} />
          ))}
          {notes.length > MAX_NAMES ? <Link page="queues">Show all</Link> : null}
        </p>
      ))}
      {waiting.slice(0, MAX_WAITS).map((note) => (
        <LongWait key={note.queue} {...note} />
      ))}
    </div>
  )
}

function LongWait({ queue, kinds, waitMs }: Extract<QueueNoteResponse, { state: 'limit' }>): VNode {
  const names = formatNames(kinds.map(({ kind, jobs }) => `${kind} (${countText(jobs)})`))
  return (
    <p class="long-wait">
      <Glyph name="scheduled" tone="running" />
      <span>
        <b>
          <NameLink page="queues" of={queue} /> is at its limit.
        </b>{' '}
        Jobs{names === '' ? null : <bdi> of {names}</bdi>} are waiting, the oldest for{' '}
        {distanceText(waitMs)}.
      </span>
    </p>
  )
}
