import type { JobSummary } from '../../index.ts'
import type { JobErrorResponse, JobResponse } from '../api-types/jobs.ts'
import type { Time } from '../api-types/values.ts'
import type { Redaction } from '../secrets/redaction.ts'

/** A job in a list. */
export function toJobResponse(job: JobSummary, redaction: Redaction): JobResponse {
  return {
    id: job.id,
    kind: job.kind,
    queue: job.queue,
    ...groupField(job, redaction),
    state: job.state,
    waiting: job.state === 'pending' ? (job.suspended === true ? 'suspended' : job.waiting) : null,
    priority: job.priority,
    createdAt: job.createdAt.toISOString(),
    dueAt: job.state === 'pending' ? dueTime(job.dueAt) : null,
    startedAt: job.state === 'pending' ? null : timeOrNull(job.startedAt),
    finishedAt: 'finishedAt' in job ? job.finishedAt.toISOString() : null,
    run: job.run,
    failures: job.failures,
    failureLimit: job.failureLimit,
    crashLimit: job.crashLimit,
    worker: job.state === 'pending' ? null : job.worker,
    reason: job.state === 'dead' ? job.reason : null,
    error: errorOf(job, redaction),
    ...acknowledgedField(job),
  }
}

function acknowledgedField(job: JobSummary): Pick<JobResponse, 'acknowledged'> {
  if (job.state !== 'dead' || job.acknowledged === undefined) return {}
  return { acknowledged: { ...job.acknowledged, at: job.acknowledged.at.toISOString() } }
}

/** Like a key, a group usually comes from the input, and may be personal data. */
export function groupField(
  { group, kind }: { readonly group?: string; readonly kind: string },
  redaction: Redaction,
): Pick<JobResponse, 'group'> {
  return group === undefined ? {} : { group: redaction.name(group, 'group', [kind]) }
}

export function timeOrNull(date: Date | null | undefined): Time | null {
  return date?.toISOString() ?? null
}

/** Null for a job that waits for another one of its key: its due time is the maximum date. */
export function dueTime(date: Date): Time | null {
  return date.getTime() === MAX_DATE_MS ? null : date.toISOString()
}

const MAX_DATE_MS = 8.64e15

function errorOf(job: JobSummary, redaction: Redaction): JobErrorResponse | null {
  const isRetrying = job.state === 'pending' && job.waiting === 'retrying'
  const error = isRetrying ? job.lastError : job.state === 'dead' ? job.error : null
  return error ? redaction.error(error, job.kind) : null
}
