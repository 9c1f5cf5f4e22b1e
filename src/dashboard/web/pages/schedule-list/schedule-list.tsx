import type { VNode } from 'preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import type { SchedulesResponse } from '../../../api-types/schedules.ts'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { Link } from '../../components/link.tsx'
import { Empty, EmptyPage, Table } from '../../components/table.tsx'
import { routeUrl } from '../../format/route-url.ts'
import { useOpenedRow } from '../../store/place.ts'
import { navigate } from '../../store/route.ts'
import { useQuery, withBody } from '../../store/use-query.ts'
import { ScheduleRow } from './schedule-row.tsx'

/** A page of schedules, or the one that the route names, with their next times and last jobs. */
export function SchedulesPage({ route }: PageProps): VNode {
  const { search: text = '', after: cursor = '' } = route.hidden
  const search = { limit: 100, ...(text && { text }), ...(cursor && { cursor }) }
  const body = route.of === null ? search : { name: route.of }
  const query = useQuery<SchedulesResponse>(withBody('schedules/query', body))
  useLayoutEffect(() => {
    scrollTo(0, 0)
  }, [cursor])
  const isPartial = route.of !== null || text !== '' || cursor !== ''
  const [opened, open] = useOpenedRow(route.entry, route.of)
  const { data } = query
  const schedules = data?.schedules ?? []
  const isEmpty = data !== null && schedules.length === 0
  return (
    <Page title="Schedules" query={query}>
      {isEmpty && !isPartial ? null : <SearchForm text={text} />}
      {isEmpty && isPartial ? (
        <Empty>No schedules match.</Empty>
      ) : isEmpty ? (
        <EmptyPage
          title="No schedules"
          example="await mill.schedule('nightly', { cron: '30 2 * * *', kind: report })"
        >
          Your application creates them:
        </EmptyPage>
      ) : (
        <Table
          label="Schedules"
          class="schedules"
          isLoading={data === null}
          columns={[
            { label: 'Schedule', className: 'k' },
            { label: 'When', className: 'when' },
            { label: 'Next', className: 'next' },
            { label: 'Last', className: 'w' },
            { label: 'Last job', className: 'st' },
          ]}
        >
          {schedules.map((schedule) => (
            <ScheduleRow
              key={schedule.name}
              schedule={schedule}
              isOpen={opened === schedule.name}
              toggle={() => open(opened === schedule.name ? null : schedule.name)}
            />
          ))}
        </Table>
      )}
      <div class="actions">
        {isPartial ? <Link page="schedules">All schedules</Link> : null}
        {data?.next ? (
          <Link page="schedules" hidden={{ search: text, after: data.next }}>
            Next page
          </Link>
        ) : null}
      </div>
    </Page>
  )
}

function SearchForm({ text }: { readonly text: string }): VNode {
  const [draft, setDraft] = useState(text)
  useLayoutEffect(() => setDraft(text), [text])
  const submit = (event: Event): void => {
    event.preventDefault()
    navigate(routeUrl('schedules'), { search: draft.trim() })
  }
  return (
    <form class="filters open" onSubmit={submit}>
      <div class="fields">
        <label>
          Name or kind
          <input value={draft} onInput={(event) => setDraft(event.currentTarget.value)} />
        </label>
        <button type="submit">Search</button>
      </div>
    </form>
  )
}
