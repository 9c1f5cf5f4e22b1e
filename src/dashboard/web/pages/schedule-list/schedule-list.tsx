import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { SchedulesAnswer } from '../../../api-types/operations.ts'
import { Page } from '../../layout/page.tsx'
import type { PageProps } from '../../layout/page.tsx'
import { Empty, Table } from '../../components/table.tsx'
import { looks, useLook } from '../../store/page-looks.ts'
import { ScheduleRow } from './schedule-row.tsx'

/** The schedules, with their next times and last jobs. */
export function SchedulesPage({ place }: PageProps): VNode {
  const look = useLook<SchedulesAnswer>('schedules')
  const [opened, open] = useState(place.of)
  const { data } = look
  const schedules = data?.schedules ?? []
  return (
    <Page title="Schedules" look={look} again={() => looks.again('schedules')}>
      {data !== null && schedules.length === 0 ? (
        <Empty>
          There are no schedules. Your application creates them, for example with{' '}
          <code>{"mill.schedule('nightly', { cron: '30 2 * * *', kind: report })"}</code>
        </Empty>
      ) : (
        <Table
          label="Schedules"
          class="schedules"
          isLoading={data === null}
          columns={[
            { label: 'Schedule', is: 'k' },
            { label: 'When', is: 'when' },
            { label: 'Next', is: 'next' },
            { label: 'Last', is: 'w' },
            { label: 'Last job', is: 'st' },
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
