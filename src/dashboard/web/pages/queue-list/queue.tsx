import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { createQueueMatcher } from '../../../../core/queue-patterns.ts'
import type {
  NextJobsResponse,
  QueueResponse,
  QueuesResponse,
  WorkersResponse,
} from '../../../api-types/operations.ts'
import type { OverviewResponse } from '../../../api-types/overview.ts'
import { Page } from '../../layout/page.tsx'
import { Findings } from '../../components/findings.tsx'
import { KindTable } from '../../components/kind-table.tsx'
import { Empty } from '../../components/table.tsx'
import { Moment } from '../../components/time.tsx'
import { Name } from '../../components/labels.tsx'
import { Link } from '../../components/link.tsx'
import { queryCache, useQuery } from '../../store/use-query.ts'
import { useMayOperate } from '../../store/session.ts'
import { resumeQueue } from '../job/job-actions.ts'
import { DefaultsDialog } from './defaults-dialog.tsx'
import { NextRows } from './next-rows.tsx'
import { PauseDialog } from './pause-dialog.tsx'

/** One queue: its next jobs, its workers and its defaults. */
export function QueuePage({ queue }: { queue: string }): VNode {
  const query = useQuery<QueuesResponse>('queues')
  const path = `queues/next?queue=${encodeURIComponent(queue)}`
  const next = useQuery<NextJobsResponse>(path)
  const overview = useQuery<OverviewResponse>('overview', 5_000)
  const { data } = query
  const findings = (overview.data?.attention ?? []).filter(
    ({ page }) => page.name === 'queues' && page.of === queue,
  )
  const settings = data?.queues.find((one) => one.queue === queue)
  const kinds = (data?.kinds ?? []).filter((one) => one.queue === queue)
  const isPaused = settings !== undefined && settings.pausedSince !== null
  const jobs = next.data?.jobs ?? []
  return (
    <Page
      title={`Queue ${queue}`}
      heading={<bdi>{queue}</bdi>}
      query={query}
      refetch={() => queryCache.refetch()}
      crumbs={
        <>
          <Link page="queues">Queues</Link> / <bdi>{queue}</bdi>
        </>
      }
    >
      {isPaused ? <Pause of={settings} /> : null}
      {findings.length === 0 ? null : <Findings of={findings} here="queues" />}
      {data === null ? null : <Actions queue={queue} settings={settings} isPaused={isPaused} />}
      <section>
        <KindTable
          isOneQueue
          kinds={kinds}
          isLoading={data === null}
          pausedQueues={isPaused ? [queue] : []}
        />
      </section>
      <div class="cols">
        <section>
          <h2>Next to run</h2>
          {next.data !== null && jobs.length === 0 ? (
            <Empty>No job of this queue is due.</Empty>
          ) : (
            <NextRows jobs={jobs} isLoading={next.data === null} />
          )}
        </section>
        <aside>
          <Workers queue={queue} />
          <section>
            <h2>Defaults for new jobs</h2>
            <Defaults of={settings?.defaults ?? null} />
          </section>
        </aside>
      </div>
    </Page>
  )
}

function Pause({ of: { pausedSince, pausedBy, pausedWhy } }: { of: QueueResponse }): VNode {
  return (
    <p class="why">
      {pausedBy === null ? 'It was paused' : `${pausedBy} paused it`} at{' '}
      {pausedSince === null ? null : <Moment at={pausedSince} />}
      {pausedWhy === null ? '.' : `: “${pausedWhy}”.`} Its jobs wait until it is resumed.
    </p>
  )
}

interface ActionsProps {
  readonly queue: string
  readonly settings: QueueResponse | undefined
  readonly isPaused: boolean
}

function Actions({ queue, settings, isPaused }: ActionsProps): VNode | null {
  const [open, setOpen] = useState<'pause' | 'defaults' | null>(null)
  const close = (): void => setOpen(null)
  if (!useMayOperate()) return null
  return (
    <div class="actions">
      {isPaused ? (
        <button type="button" class="main" onClick={() => void resumeQueue(queue)}>
          Resume queue
        </button>
      ) : (
        <button type="button" onClick={() => setOpen('pause')}>
          Pause queue
        </button>
      )}
      <button type="button" onClick={() => setOpen('defaults')}>
        Edit defaults
      </button>
      {open === 'pause' ? <PauseDialog queue={queue} close={close} /> : null}
      {open === 'defaults' ? (
        <DefaultsDialog queue={queue} defaults={settings?.defaults ?? null} close={close} />
      ) : null}
    </div>
  )
}

function Workers({ queue }: { queue: string }): VNode {
  const { data } = useQuery<WorkersResponse>('workers')
  const workers = (data?.workers ?? []).filter(
    ({ isAlive, queues }) => isAlive && queues.some(({ name }) => createQueueMatcher(name)(queue)),
  )
  return (
    <section>
      <h2>Workers that claim from it</h2>
      {data !== null && workers.length === 0 ? (
        <p>
          None.{' '}
          <code>
            mill.worker({'{'} queues: […] {'}'})
          </code>{' '}
          starts one.
        </p>
      ) : (
        <ul class="names">
          {workers.map(({ worker, busy, concurrency }) => (
            <li key={worker}>
              <Link page="workers" of={worker}>
                <Name>{worker}</Name>
              </Link>{' '}
              <span class="faint">
                {busy} of {concurrency} busy
              </span>
            </li>
          ))}
        </ul>
      )}
    </section>
  )
}

function Defaults({ of }: { of: QueueResponse['defaults'] }): VNode {
  const entries = Object.entries(of ?? {}).filter(([, value]) => value !== null)
  if (entries.length === 0) return <p>None were set. Each kind has its own.</p>
  return (
    <dl class="facts">
      {entries.map(([name, value]) => (
        <>
          <dt>{name}</dt>
          <dd>{typeof value === 'string' ? value : JSON.stringify(value)}</dd>
        </>
      ))}
    </dl>
  )
}
