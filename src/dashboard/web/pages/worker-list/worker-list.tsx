import type { VNode } from 'preact'
import { MAX_LISTED_WORKERS } from '../../../../core/counts.ts'
import { formatNumber } from '../../../../core/numbers.ts'
import type { WorkerResponse, WorkersResponse } from '../../../api-types/queues.ts'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { EmptyPage, Table } from '../../components/table.tsx'
import type { Column } from '../../components/table.tsx'
import { useOpenedRow } from '../../store/place.ts'
import { useQuery } from '../../store/use-query.ts'
import { pluralize } from '../../format/numbers.ts'
import { WorkerRow } from './worker-row.tsx'
import { filterWorkers } from '../../../worker-filter.ts'
import { filterOf, WorkerFilters } from './worker-filters.tsx'
import { useCommand } from '../../store/session.ts'
import { busySlotsOf } from '../../../../core/busy-slots.ts'

const COLUMNS: readonly Column[] = [
  { label: 'Worker', className: 'k' },
  { label: 'Seen', className: 'w' },
  { label: 'Started', className: 'w' },
  { label: 'Busy', className: 'busy' },
  { label: 'Queues', className: 'w' },
  { label: 'Kinds', className: 'n w' },
  { label: 'Longest run', className: 'w' },
]

/** The workers, with their running jobs and free slots. */
export function WorkersPage({ route }: PageProps): VNode {
  const command = useCommand('work')
  const query = useQuery<WorkersResponse>('workers')
  const [opened, open] = useOpenedRow(route.entry, route.of)
  const { data } = query
  const all = data?.workers ?? []
  const workers = filterWorkers(all, filterOf(route))
  const isFiltered = workers.length < all.length
  const alive = workers.filter(({ isAlive }) => isAlive)
  const lost = workers.filter(({ isAlive, isStopped }) => !isAlive && !isStopped)
  const stopped = workers.filter(({ isStopped }) => isStopped)
  const rows = (of: readonly WorkerResponse[]): readonly VNode[] =>
    of.map((worker) => (
      <WorkerRow
        key={worker.worker}
        worker={worker}
        isOpen={opened === worker.worker}
        toggle={() => open(opened === worker.worker ? null : worker.worker)}
      />
    ))
  const section = (status: string, of: readonly WorkerResponse[]): VNode | null =>
    of.length === 0 ? null : (
      <section>
        <h2>{status} within the last day</h2>
        <Table label={`${status} workers`} class="workers" columns={COLUMNS}>
          {rows(of)}
        </Table>
      </section>
    )
  return (
    <Page title="Workers" query={query}>
      {route.of === null ||
      data === null ||
      all.some(({ worker }) => worker === route.of) ? null : (
        <p class="why">
          No such worker: <bdi>{route.of}</bdi> was not seen in the last day.
        </p>
      )}
      {data !== null && all.length === 0 ? (
        <EmptyPage title="No workers" example="await mill.worker().handle(kind, handler).start()">
          No worker was seen in the last day. Run <code>{command}</code>, or start one in your
          application:
        </EmptyPage>
      ) : (
        <>
          <p class="lead">
            {data === null ? '\u00A0' : sumText(all.filter(({ isAlive }) => isAlive))}
          </p>
          <WorkerFilters route={route} workers={all} />
          <p role="status" class="dim match-count">
            {isFiltered
              ? `${formatNumber(workers.length)} of ${pluralize(all.length, 'worker')} ${workers.length === 1 ? 'matches' : 'match'}.`
              : ''}
          </p>
          {isFiltered && alive.length === 0 ? null : (
            <Table label="Workers" class="workers" columns={COLUMNS} isLoading={data === null}>
              {rows(alive)}
            </Table>
          )}
        </>
      )}
      {section('Lost', lost)}
      {section('Stopped', stopped)}
      {all.length < MAX_LISTED_WORKERS ? null : (
        <p class="list-end dim">
          Only {pluralize(MAX_LISTED_WORKERS, 'worker')} are listed, counted and searched: live ones
          first, then those seen last.
        </p>
      )}
    </Page>
  )
}

function sumText(workers: readonly WorkerResponse[]): string {
  if (workers.length === 0) return 'No live worker. Jobs wait until one starts.'
  const busy = workers.reduce((sum, worker) => sum + busySlotsOf(worker), 0)
  const slots = workers.reduce((sum, worker) => sum + worker.concurrency, 0)
  const full = busy >= slots ? ' All are busy.' : ''
  return `${formatNumber(busy)} of ${pluralize(slots, 'slot')} of ${pluralize(workers.length, 'live worker')} busy.${full}`
}
