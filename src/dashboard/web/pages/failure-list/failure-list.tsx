import type { VNode } from 'preact'
import { MAX_FAILURE_GROUPS } from '../../../../core/counts.ts'
import type {
  FailureResponse,
  FailuresResponse,
  OverviewResponse,
} from '../../../api-types/overview.ts'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { Select } from '../../components/select.tsx'
import { EmptyPage, Table } from '../../components/table.tsx'
import { Moment } from '../../components/time.tsx'
import { OVERVIEW_PATH } from '../../store/overview-path.ts'
import { queryState, useQuery } from '../../store/use-query.ts'
import { useOpenedRow } from '../../store/place.ts'
import { navigate } from '../../store/route.ts'
import { routeUrl } from '../../format/route-url.ts'
import { FailureRow } from './failure-row.tsx'

const PERIODS = [
  ['15m', '15 minutes'],
  ['1h', 'hour'],
  ['6h', '6 hours'],
  ['1d', 'day'],
  ['7d', '7 days'],
  ['30d', '30 days'],
] as const

/** Failed runs grouped by kind and error, with when each error first and last occurred. */
export function FailuresPage({ route }: PageProps): VNode {
  const last = route.query.get('last') ?? '1h'
  const kind = route.query.get('kind') ?? ''
  const params = new URLSearchParams({ last, byCause: 'true', ...(kind === '' ? {} : { kind }) })
  const path = `failures?${params.toString()}`
  const query = useQuery<FailuresResponse>(path)
  const [opened, open] = useOpenedRow(route.entry, null)
  const { data } = query
  // The error that a link has named comes first, and is open.
  const linked = route.query.get('error')
  const isLinked = ({ errorId }: FailureResponse): boolean => errorId === linked
  const groups = (data?.groups ?? []).toSorted(
    (one, other) => Number(isLinked(other)) - Number(isLinked(one)),
  )
  const isLinkedMissing = linked !== null && groups.length > 0 && !groups.some(isLinked)
  const period = PERIODS.find(([name]) => name === last)?.[1] ?? last
  const ofKind = kind === '' ? '' : ` of ${kind}`
  const isEmpty = data !== null && groups.length === 0
  return (
    <Page title="Failures" query={query}>
      <div class="filters open">
        <div class="fields">
          <Select label="Last" value={last} of={PERIODS} set={(last) => set({ last, kind })} />
          <Select
            label="Kind"
            value={kind}
            of={kindsOf(kind)}
            set={(kind) => set({ last, kind })}
          />
        </div>
      </div>
      {isLinkedMissing ? (
        <p class="why">The error of the link is not among these failures.</p>
      ) : null}
      {isEmpty && data.isComplete ? (
        <EmptyPage title="No failures">
          No run{ofKind} failed in the last {period}.
        </EmptyPage>
      ) : isEmpty ? (
        <EmptyPage title="Not searched that far">
          Runs{ofKind} may have failed before <Moment at={data.until} />. Later failures were so
          many that the search ended there.
        </EmptyPage>
      ) : (
        <Table
          label="Failures"
          class="failures"
          isLoading={data === null}
          columns={[
            { label: 'Kind', className: 'k' },
            { label: 'Error', className: 'err' },
            { label: 'Runs', className: 'n', title: 'Runs that failed with this error' },
            { label: 'Dead', className: 'n w', title: 'Jobs that are dead because of it' },
            { label: 'First', className: 'w' },
            { label: 'Last', className: 'w' },
            { label: 'Trend', className: 'w' },
          ]}
        >
          {groups.map((group, at) => {
            // Two groups may look the same after redaction.
            const before = groups
              .slice(0, at)
              .filter((each) => each.errorId === group.errorId).length
            const key = `${group.errorId} ${before}`
            const isOpen = opened === null ? at === 0 && !isLinkedMissing : opened === key
            return (
              <FailureRow
                key={key}
                group={group}
                isComplete={data?.isComplete ?? true}
                from={data?.from ?? group.firstAt}
                isOpen={isOpen}
                toggle={() => open(isOpen ? '' : key)}
              />
            )
          })}
        </Table>
      )}
      {groups.length < MAX_FAILURE_GROUPS ? null : (
        <p class="list-end dim">These are the {MAX_FAILURE_GROUPS} most frequent errors.</p>
      )}
      {data === null || data.isComplete || isEmpty ? null : (
        <p class="list-end dim">
          <span>
            Based on the newest failures, back to <Moment at={data.until} />. Older ones may be
            missing.
          </span>
        </p>
      )}
    </Page>
  )
}

function set(filter: { last: string; kind: string }): void {
  navigate(routeUrl('failures', null, filter), {}, true)
}

function kindsOf(chosen: string): readonly (readonly [string, string])[] {
  const kinds = queryState<OverviewResponse>(OVERVIEW_PATH).data?.kinds ?? []
  const names = new Set(kinds.map(({ kind }) => kind))
  if (chosen !== '') names.add(chosen)
  return [['', 'Any'], ...[...names].toSorted().map((name) => [name, name] as const)]
}
