import type { VNode } from 'preact'
import type { OverviewResponse } from '../../../api-types/overview.ts'
import { Page } from '../../layout/page.tsx'
import { RunColumns } from '../../components/columns.tsx'
import { Findings } from '../../components/findings.tsx'
import { EmptyPage } from '../../components/table.tsx'
import { queryCache, useQuery } from '../../store/use-query.ts'
import { QueueSummary } from './queue-summary.tsx'
import { TopFailures } from './top-failures.tsx'
import { StateCounts } from './state-counts.tsx'

const NO_RATES = { from: '1970-01-01T00:00:00.000Z', everyMs: 60_000, completed: [], failed: [] }

/** The start page: findings, job counts, run rates and queues. */
export function OverviewPage(): VNode {
  const query = useQuery<OverviewResponse>('overview')
  const { data } = query
  return (
    <Page
      title={data === null ? 'Overview' : headingOf(data.attention.length)}
      query={query}
      refetch={() => queryCache.refetch('overview')}
    >
      {data === null || data.attention.length === 0 ? null : (
        <Findings of={data.attention} here="overview" />
      )}
      {data?.kinds.length === 0 ? (
        <FirstJob />
      ) : (
        <>
          <StateCounts of={data} />
          <div class="two">
            <RunColumns rates={data?.rates ?? NO_RATES} />
            <TopFailures of={data?.failures ?? null} />
          </div>
          <QueueSummary of={data} />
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
    <EmptyPage
      title="No jobs yet"
      example={`const welcome = defineJob('welcome', { input: typed<{ email: string }>() })
await mill.enqueue(welcome, { email: 'ada@example.org' })`}
    >
      This page shows them as soon as your application enqueues one:
    </EmptyPage>
  )
}
