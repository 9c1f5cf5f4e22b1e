import type { VNode } from 'preact'
import type { PageProps } from '../../layout/page.tsx'
import { idTime } from '../../format/id-time.ts'
import { JobPage } from '../job/job.tsx'
import { NoRecord } from '../job/no-record.tsx'
import { JobList } from './job-list.tsx'

export function JobsPage({ route }: PageProps): VNode {
  if (route.of === null) return <JobList route={route} />
  const id = route.of.toUpperCase()
  return idTime(id) === null ? <NoRecord id={route.of} /> : <JobPage key={id} id={id} />
}
