import type { VNode } from 'preact'
import { formatNames } from '../../../../core/format/quantities.ts'
import { Glyph } from '../../components/glyph.tsx'
import { Link, NameLink } from '../../components/link.tsx'
import { distanceText } from '../../format/duration.ts'
import { countText, pluralize } from '../../format/numbers.ts'
import { hasUnreportedWait, isHeld, waitsFor } from './queue-status.ts'
import type { QueueFacts } from './queue-status.ts'

const MAX_NAMES = 5
const MAX_WAITS = 3

/** Pauses, holds and limits are deliberate, so they are no findings at first. They must still be obvious. */
export function QueueNotes({ of }: { of: readonly QueueFacts[] }): VNode | null {
  const paused = of.filter(({ isPaused }) => isPaused)
  const held = of.filter(isHeld)
  const partly = of.filter((queue) => waitsFor(queue, 'group-paused'))
  const waiting = of.filter(hasUnreportedWait).toSorted((one, other) => other.waitMs - one.waitMs)
  if (paused.length + partly.length + held.length + waiting.length === 0) return null
  return (
    <div class="card stopped-queues">
      <Queues of={paused} state="paused" />
      <Queues of={partly} state="paused for some groups" />
      <Queues of={held} state="on hold" />
      {waiting.slice(0, MAX_WAITS).map((queue) => (
        <LongWait key={queue.queue} of={queue} />
      ))}
    </div>
  )
}

function Queues({ of, state }: { of: readonly QueueFacts[]; state: string }): VNode | null {
  if (of.length === 0) return null
  return (
    <p>
      <Glyph name="paused" tone="retrying" />
      <b>
        {pluralize(of.length, 'queue')} {of.length === 1 ? 'is' : 'are'} {state}:
      </b>
      {of.slice(0, MAX_NAMES).map(({ queue }) => (
        <NameLink key={queue} page="queues" of={queue} />
      ))}
      {of.length > MAX_NAMES ? <Link page="queues">Show all</Link> : null}
    </p>
  )
}

function LongWait({ of: { queue, kinds, waitMs } }: { of: QueueFacts }): VNode {
  const jobs = kinds
    .filter(({ due }) => due.value > 0)
    .toSorted((one, other) => other.due.value - one.due.value)
    .map(({ kind, due }) => `${kind} (${countText(due)})`)
  return (
    <p class="long-wait">
      <Glyph name="scheduled" tone="running" />
      <span>
        <b>
          <NameLink page="queues" of={queue} /> is at its limit.
        </b>{' '}
        Jobs of <bdi>{formatNames(jobs)}</bdi> are waiting, the oldest for {distanceText(waitMs)}.
      </span>
    </p>
  )
}
