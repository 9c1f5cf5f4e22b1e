import type { VNode } from 'preact'
import type { JobAnswer } from '../../../api-types/jobs.ts'
import { Table } from '../../components/table.tsx'
import { Moment, Since } from '../../components/time.tsx'
import { Name, To } from '../../components/words.tsx'

/** Due jobs in the order in which workers take them. */
export function NextRows({
  jobs,
  isLoading,
}: {
  jobs: readonly JobAnswer[]
  isLoading: boolean
}): VNode {
  return (
    <Table
      label="Next to run"
      class="next-jobs"
      isLoading={isLoading}
      columns={[
        { label: 'Position', is: 'n place' },
        { label: 'Kind', is: 'k' },
        { label: 'Due since', is: 'w' },
        { label: 'Waiting', is: 'n' },
        { label: 'Priority', is: 'n w', title: '0 is first' },
        { label: 'Runs', is: 'n w' },
      ]}
    >
      {jobs.map((job, at) => (
        <tr key={job.id}>
          <td class="n place faint">{at + 1}</td>
          <td class="k">
            <To page="jobs" of={job.id} isRow>
              <Name>{job.kind}</Name>
            </To>
          </td>
          <td class="w">{job.dueAt === null ? null : <Moment at={job.dueAt} />}</td>
          <td class="n">{job.dueAt === null ? null : <Since at={job.dueAt} />}</td>
          <td class="n w">{job.priority}</td>
          <td class="n w">{job.run}</td>
        </tr>
      ))}
    </Table>
  )
}
