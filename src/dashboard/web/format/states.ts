import type { EntryResponse, JobResponse, StateName, WaitingName } from '../../api-types/jobs.ts'

/** The displayed status of a job: why it waits if it is pending, otherwise its state. */
export type JobStatus = WaitingName | 'refused' | Exclude<StateName, 'pending'>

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

/** What the list of jobs can be filtered by. The filter `retrying` includes refused jobs. */
export const STATE_FILTERS: readonly JobStatus[] = JOB_STATUSES.flatMap((status) =>
  status === 'retrying' ? [status, 'refused' as const] : status,
)

export function statusOf(job: Pick<JobResponse, 'state' | 'waiting' | 'dueAt'>): JobStatus {
  if (job.state !== 'pending') return job.state
  return job.waiting === 'retrying' && job.dueAt === null ? 'refused' : (job.waiting ?? 'due')
}

/** A refused run is recorded as a retry without a due time. */
export function isRefusal({ outcome, dueAt }: Pick<EntryResponse, 'outcome' | 'dueAt'>): boolean {
  return outcome === 'retried' && dueAt === null
}
