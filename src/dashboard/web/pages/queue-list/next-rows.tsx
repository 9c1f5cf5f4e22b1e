import type { VNode } from 'preact'
import type { JobResponse } from '../../../api-types/jobs.ts'
import { Table } from '../../components/table.tsx'
import { Moment, Since } from '../../components/time.tsx'
import { Name } from '../../components/labels.tsx'
import { Link } from '../../components/link.tsx'

/** Due jobs in the order in which workers take them. */
export function NextRows({
  jobs,
  isLoading,
}: {
  jobs: readonly JobResponse[]
  isLoading: boolean
}): VNode {
  const hasGroups = jobs.some(({ group }) => typeof group === 'string')
  return (
    <Table
      label="Next to run"
      class="next-jobs"
      isLoading={isLoading}
      columns={[
        { label: 'Position', className: 'n position' },
        { label: 'Kind', className: 'k' },
        hasGroups ? { label: 'Group', className: 'w' } : null,
        { label: 'Due since', className: 'w' },
        { label: 'Waiting', className: 'n' },
        { label: 'Priority', className: 'n w', title: '0 is highest' },
        { label: 'Runs', className: 'n w' },
      ]}
    >
      {jobs.map((job, at) => (
        <tr key={job.id}>
          <td class="n position faint">{at + 1}</td>
          <td class="k">
            <Link page="jobs" of={job.id} isRow>
              <Name>{job.kind}</Name>
            </Link>
          </td>
          {hasGroups ? <td class="w">{job.group ? <Name>{job.group}</Name> : null}</td> : null}
          <td class="w">{job.dueAt === null ? null : <Moment at={job.dueAt} />}</td>
          <td class="n">{job.dueAt === null ? null : <Since at={job.dueAt} />}</td>
          <td class="n w">{job.priority}</td>
          <td class="n w">{job.run}</td>
        </tr>
      ))}
    </Table>
  )
}
