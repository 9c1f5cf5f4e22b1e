import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { OverviewResponse } from '../../../api-types/overview.ts'
import { Page } from '../../layout/page.tsx'
import { RunColumns } from '../../components/columns.tsx'
import { Findings } from '../../components/findings.tsx'
import { KindTable } from '../../components/kind-table.tsx'
import { queryCache, useQuery } from '../../store/use-query.ts'
import { TopFailures } from './top-failures.tsx'
import { StateCounts } from './state-counts.tsx'

const NO_RATES = { from: '1970-01-01T00:00:00.000Z', everyMs: 60_000, completed: [], failed: [] }
// Further rows are shown on demand. Anything that needs attention is listed above the table.
const INITIAL_ROWS = 40

/** The start page: findings, job counts, run rates and queues. */
export function OverviewPage(): VNode {
  const query = useQuery<OverviewResponse>('overview')
  const [isExpanded, setExpanded] = useState(false)
  const { data } = query
  const kinds = data?.kinds ?? []
  const shown = isExpanded ? kinds : kinds.slice(0, INITIAL_ROWS)
  return (
    <Page
      title={data === null ? 'Overview' : headingOf(data.attention.length)}
      query={query}
      refetch={() => queryCache.refetch('overview')}
    >
      {data === null || data.attention.length === 0 ? null : (
        <Findings of={data.attention} here="overview" />
      )}
      {data !== null && kinds.length === 0 ? (
        <FirstJob />
      ) : (
        <>
          <StateCounts of={data} />
          <div class="two">
            <RunColumns rates={data?.rates ?? NO_RATES} />
            <TopFailures of={data?.failures ?? null} />
          </div>
          <section>
            <div class="h">
              <h2>Queues</h2>
            </div>
            <KindTable
              kinds={shown}
              queues={data?.limitedQueues}
              pausedQueues={data?.pausedQueues ?? []}
              isLoading={data === null}
            />
            {shown.length < kinds.length ? (
              <button type="button" class="more" onClick={() => setExpanded(true)}>
                Show all {kinds.length} rows
              </button>
            ) : null}
          </section>
        </>
      )}
    </Page>
  )
}

function headingOf(count: number): string {
  if (count === 0) return 'Nothing needs attention'
  return count === 1 ? '1 thing needs attention' : `${count} things need attention`
}

function FirstJob(): VNode {
  return (
    <section class="empty">
      <h2>No jobs yet</h2>
      <p>This page shows them as soon as your application enqueues one:</p>
      <pre tabIndex={0}>
        {`const welcome = defineJob('welcome', { input: typed<{ email: string }>() })
await mill.enqueue(welcome, { email: 'ada@example.org' })`}
      </pre>
    </section>
  )
}
