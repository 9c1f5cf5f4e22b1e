import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { QueueResponse, QueuesResponse } from '../../../api-types/queues.ts'
import type { KindResponse } from '../../../api-types/overview.ts'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { KindTable } from '../../components/kind-table.tsx'
import { EmptyPage } from '../../components/table.tsx'
import { LimitSummary } from '../../components/limit-summary.tsx'
import { NameLink } from '../../components/link.tsx'
import { useQuery } from '../../store/use-query.ts'
import { QueuePage } from './queue.tsx'
import { AllQueuesButtons } from './all-queues.tsx'

type Order = 'Queue' | 'Due' | 'Oldest' | 'Failed'

const DIRECTIONS = {
  Queue: 'ascending',
  Due: 'descending',
  Oldest: 'descending',
  Failed: 'descending',
} as const

const VALUES: Readonly<Partial<Record<string, (kind: KindResponse) => number>>> = {
  Due: ({ due }) => due.value,
  Oldest: ({ oldestDueAt }) => (oldestDueAt === null ? -Infinity : -Date.parse(oldestDueAt)),
  Failed: ({ failedShare }) => failedShare ?? 0,
}

export function QueuesPage({ route }: PageProps): VNode {
  return route.of === null ? (
    <QueueList />
  ) : (
    <QueuePage key={route.of} queue={route.of} group={route.hidden.group ?? ''} />
  )
}

/** Statistics for all queues. Sorted by name by default, so that rows keep their positions. */
function QueueList(): VNode {
  const query = useQuery<QueuesResponse>('queues')
  const [order, setOrder] = useState<Order>('Queue')
  const { data } = query
  const value = VALUES[order]
  const kinds = data?.kinds ?? []
  const sorted =
    value === undefined ? kinds : kinds.toSorted((one, other) => value(other) - value(one))
  return (
    <Page title="Queues" beside={<AllQueuesButtons of={data} />} query={query}>
      {data !== null && kinds.length === 0 ? (
        <EmptyPage
          title="No queues yet"
          example="await mill.enqueue(kind, input, { queue: 'mail' })"
        >
          A queue is created by its first job:
        </EmptyPage>
      ) : (
        <KindTable
          kinds={sorted}
          isLoading={data === null}
          pausedQueues={(data?.queues ?? [])
            .filter(({ pausedSince }) => pausedSince !== null)
            .map(({ queue }) => queue)}
          queues={data?.queues}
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
function Idle({ of }: { of: readonly QueueResponse[] }): VNode | null {
  if (of.length === 0) return null
  return (
    <section>
      <h2>Without jobs</h2>
      <ul class="names">
        {of.map(({ queue, pausedSince, limits }) => (
          <li key={queue}>
            <NameLink page="queues" of={queue} />
            {pausedSince === null ? null : (
              <span class="tag">
                <Glyph name="paused" /> paused
              </span>
            )}
            <LimitSummary of={limits} />
          </li>
        ))}
      </ul>
    </section>
  )
}

function isOrder(label: string): label is Order {
  return label === 'Queue' || label in VALUES
}
