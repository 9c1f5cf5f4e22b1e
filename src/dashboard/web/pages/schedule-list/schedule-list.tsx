import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { SchedulesResponse } from '../../../api-types/operations.ts'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { EmptyPage, Table } from '../../components/table.tsx'
import { queryCache, useQuery } from '../../store/use-query.ts'
import { ScheduleRow } from './schedule-row.tsx'

/** The schedules, with their next times and last jobs. */
export function SchedulesPage({ route }: PageProps): VNode {
  const query = useQuery<SchedulesResponse>('schedules')
  const [opened, open] = useState(route.of)
  const { data } = query
  const schedules = data?.schedules ?? []
  return (
    <Page title="Schedules" query={query} refetch={() => queryCache.refetch('schedules')}>
      {data !== null && schedules.length === 0 ? (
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
    </Page>
  )
}
