import type { JobResponse, StateName, WaitingName } from '../../api-types/jobs.ts'

/** The displayed status of a job: why it waits if it is pending, otherwise its state. */
export type JobStatus = WaitingName | Exclude<StateName, 'pending'>

/** The available icons. */
export type GlyphName = JobStatus | 'decision' | 'merged' | 'warn' | 'find'

export const JOB_STATUSES: readonly JobStatus[] = [
  'due',
  'running',
  'retrying',
  'scheduled',
  'paused',
  'suspended',
  'completed',
  'dead',
  'cancelled',
]

/** What the list of jobs can be filtered by. A refused job is displayed as retrying. */
export const STATE_FILTERS: readonly (JobStatus | 'refused')[] = JOB_STATUSES.flatMap((status) =>
  status === 'retrying' ? [status, 'refused' as const] : status,
)

export function statusOf(job: Pick<JobResponse, 'state' | 'waiting'>): JobStatus {
  return job.state === 'pending' ? (job.waiting ?? 'due') : job.state
}
