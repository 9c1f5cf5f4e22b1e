import type { VNode } from 'preact'
import type { PageProps } from '../../layout/page.tsx'
import { idTime } from '../../format/id-time.ts'
import { JobPage } from '../job/job.tsx'
import { NoRecord } from '../job/no-record.tsx'
import { JobList } from './job-list.tsx'

export function JobsPage({ place }: PageProps): VNode {
  if (place.of === null) return <JobList place={place} />
  const id = place.of.toUpperCase()
  return idTime(id) === null ? <NoRecord id={place.of} /> : <JobPage key={id} id={id} />
}
