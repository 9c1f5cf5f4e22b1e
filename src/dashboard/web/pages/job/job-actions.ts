import type { JobResponse, ReasonResponse } from '../../../api-types/jobs.ts'
import { mutate, mutateJob } from '../../store/mutate.ts'

type Job = Pick<JobResponse, 'id' | 'kind' | 'queue' | 'dueAt'>

export function retry(job: Job): Promise<void> {
  const undo = { label: 'Cancel it again', run: () => void cancel(job) }
  return mutateJob('jobs/retry', { ids: [job.id] }, { text: `${job.kind} runs again.`, undo })
}

export function cancel(job: Job): Promise<void> {
  const undo = { label: 'Retry', run: () => void retry(job) }
  return mutateJob('jobs/cancel', { ids: [job.id] }, { text: `${job.kind} was cancelled.`, undo })
}

/** The handler keeps running, but can no longer write. So the only undo is a new run. */
export function force(job: Job): Promise<void> {
  const text = `${job.kind} was force-cancelled. Its handler may still be running.`
  const undo = { label: 'Retry', run: () => void retry(job) }
  return mutateJob('jobs/cancel', { ids: [job.id], force: true }, { text, undo })
}

export function setTime(job: Job, at: string, why = ''): Promise<void> {
  const { dueAt } = job
  const undo =
    dueAt === null
      ? undefined
      : { label: 'Undo', run: () => void setTime({ ...job, dueAt: null }, dueAt) }
  const body = { ids: [job.id], at, ...(why === '' ? {} : { why }) }
  return mutateJob('jobs/reschedule', body, { text: `${job.kind} was rescheduled.`, undo })
}

export function runFirst(job: Job): Promise<void> {
  const body = { ids: [job.id], priority: 0 }
  return mutateJob('jobs/reschedule', body, { text: `${job.kind} comes first in ${job.queue}.` })
}

export async function resumeQueue(queue: string): Promise<void> {
  const undo = { label: 'Pause it again', run: () => void pauseQueue(queue, '') }
  await mutate('queues/resume', { queue }, { text: `The queue ${queue} was resumed.`, undo })
}

export async function pauseQueue(queue: string, why: string): Promise<void> {
  const undo = { label: 'Resume', run: () => void resumeQueue(queue) }
  const body = { queue, ...(why === '' ? {} : { why }) }
  await mutate('queues/pause', body, {
    text: `The queue ${queue} was paused. Running jobs continue.`,
    undo,
  })
}

export async function skipMessage(outbox: string, id: string): Promise<void> {
  await mutate(
    'outboxes/skip',
    { outbox, id },
    { text: 'The message was skipped. The next one follows.' },
  )
}

/** An action that removes the reason why a job waits. */
export interface Remedy {
  readonly label: string
  readonly run: () => Promise<void>
}

export function remedyOf(job: Job, reason: ReasonResponse, now: string): Remedy | null {
  const other = reason.job
  if (reason.code === 'queue-paused')
    return { label: 'Resume queue', run: () => resumeQueue(job.queue) }
  if (reason.code === 'not-due') return { label: 'Run now', run: () => setTime(job, now) }
  if (reason.code === 'behind') return { label: 'Run first', run: () => runFirst(job) }
  if (reason.code === 'key-halted' && other !== null) {
    return { label: 'Skip the dead message', run: () => skipMessage(job.kind, other) }
  }
  return null
}
