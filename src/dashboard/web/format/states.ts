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

export function statusOf(job: Pick<JobResponse, 'state' | 'waiting'>): JobStatus {
  return job.state === 'pending' ? (job.waiting ?? 'due') : job.state
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

/** Capitalizes a message from the server and ends it with a full stop. */
export function sentence(text: string): string {
  const whole = capitalized(text.trim())
  return /[.!?…]$/.test(whole) ? whole : `${whole}.`
}
