import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { QueueAnswer, QueuesAnswer } from '../../../api-types/operations.ts'
import type { KindAnswer } from '../../../api-types/overview.ts'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { KindTable } from '../../components/kind-table.tsx'
import { Empty } from '../../components/table.tsx'
import { Name, To } from '../../components/words.tsx'
import { looks, useLook } from '../../store/page-looks.ts'
import { QueuePage } from './queue.tsx'

type Order = 'Queue' | 'Due' | 'Oldest' | 'Failed'

const DIRECTIONS = {
  Queue: 'ascending',
  Due: 'descending',
  Oldest: 'descending',
  Failed: 'descending',
} as const

const VALUES: Readonly<Partial<Record<string, (kind: KindAnswer) => number>>> = {
  Due: ({ due }) => due.value,
  Oldest: ({ oldestDueAt }) => (oldestDueAt === null ? -Infinity : -Date.parse(oldestDueAt)),
  Failed: ({ failedShare }) => failedShare ?? 0,
}

export function QueuesPage({ place }: PageProps): VNode {
  return place.of === null ? <QueueList /> : <QueuePage queue={place.of} />
}

/** Statistics for all queues. Sorted by name by default, so that rows keep their positions. */
function QueueList(): VNode {
  const look = useLook<QueuesAnswer>('queues')
  const [order, setOrder] = useState<Order>('Queue')
  const { data } = look
  const value = VALUES[order]
  const kinds = data?.kinds ?? []
  const sorted =
    value === undefined ? kinds : kinds.toSorted((one, other) => value(other) - value(one))
  return (
    <Page title="Queues" look={look} again={() => looks.again('queues')}>
      {data !== null && kinds.length === 0 ? (
        <Empty>
          There are no queues yet. A queue is created by its first job:{' '}
          <code>
            mill.enqueue(kind, input, {'{'} queue: 'mail' {'}'})
          </code>
        </Empty>
      ) : (
        <KindTable
          kinds={sorted}
          isLoading={data === null}
          pausedQueues={(data?.queues ?? [])
            .filter(({ pausedSince }) => pausedSince !== null)
            .map(({ queue }) => queue)}
          isSorted={value !== undefined}
          sort={(label) =>
            isOrder(label)
              ? { order: order === label ? DIRECTIONS[label] : null, run: () => setOrder(label) }
              : undefined
          }
        />
      )}
      <Idle
        of={(data?.queues ?? []).filter(({ queue }) => !kinds.some((kind) => kind.queue === queue))}
      />
    </Page>
  )
}

/** Queues that have settings but no jobs. A forgotten pause on one would be a surprise later. */
function Idle({ of }: { of: readonly QueueAnswer[] }): VNode | null {
  if (of.length === 0) return null
  return (
    <section>
      <h2>Without jobs</h2>
      <ul class="names">
        {of.map(({ queue, pausedSince }) => (
          <li key={queue}>
            <To page="queues" of={queue}>
              <Name>{queue}</Name>
            </To>
            {pausedSince === null ? null : (
              <span class="tag">
                <Glyph name="paused" /> paused
              </span>
            )}
          </li>
        ))}
      </ul>
    </section>
  )
}

function isOrder(label: string): label is Order {
  return label === 'Queue' || label in VALUES
}
