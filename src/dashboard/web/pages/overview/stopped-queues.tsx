import type { VNode } from 'preact'
import type { OverviewResponse } from '../../../api-types/overview.ts'
import { Glyph } from '../../components/glyph.tsx'
import { Link, NameLink } from '../../components/link.tsx'
import { pluralize } from '../../format/numbers.ts'

const MAX_NAMES = 5

export function heldQueues(overview: OverviewResponse | null): readonly string[] {
  return (overview?.limitedQueues ?? []).flatMap(({ queue, limits }) =>
    limits === undefined || limits.heldUntil === null ? [] : queue,
  )
}

/** A pause or a hold is deliberate, so it is a finding only after an hour. Until then it must still be obvious. */
export function StoppedQueues({ of }: { of: OverviewResponse | null }): VNode | null {
  const [paused, held] = [of?.pausedQueues ?? [], heldQueues(of)]
  if (paused.length + held.length === 0) return null
  return (
    <div class="card stopped-queues">
      <Queues names={paused} state="paused" />
      <Queues names={held} state="on hold" />
    </div>
  )
}

function Queues({ names, state }: { names: readonly string[]; state: string }): VNode | null {
  if (names.length === 0) return null
  return (
    <p>
      <Glyph name="paused" tone="retrying" />
      <b>
        {pluralize(names.length, 'queue')} {names.length === 1 ? 'is' : 'are'} {state}:
      </b>
      {names.slice(0, MAX_NAMES).map((queue) => (
        <NameLink key={queue} page="queues" of={queue} />
      ))}
      {names.length > MAX_NAMES ? <Link page="queues">Show all</Link> : null}
    </p>
  )
}
