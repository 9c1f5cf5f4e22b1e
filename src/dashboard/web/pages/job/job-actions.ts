import type { ChangeResponse, JobResponse, ReasonResponse } from '../../../api-types/jobs.ts'
import { mutate, mutateJob } from '../../store/mutate.ts'
import { endHold, resume } from '../queue-list/queue-actions.ts'

type Job = Pick<JobResponse, 'id' | 'kind' | 'queue' | 'group' | 'dueAt'> & {
  readonly state?: string
}

export function retry(job: Job): Promise<void> {
  const undo = { label: 'Cancel it again', run: () => void cancel(job) }
  return mutateJob('jobs/retry', { ids: [job.id] }, { text: `${job.kind} runs again.`, undo })
}

export function cancel(job: Job): Promise<void> {
  // A job cannot be retried while it runs.
  const undo = job.state === 'running' ? undefined : { label: 'Retry', run: () => void retry(job) }
  const text = ({ running }: ChangeResponse): string =>
    running === undefined
      ? `${job.kind} was cancelled.`
      : `Cancellation of ${job.kind} was requested. It runs until its handler stops.`
  return mutateJob('jobs/cancel', { ids: [job.id] }, { text, undo })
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
  const where = job.group === undefined ? job.queue : 'its group'
  return mutateJob('jobs/reschedule', body, { text: `${job.kind} comes first in ${where}.` })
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

export function remediesOf(
  job: Job,
  reasons: readonly ReasonResponse[],
  now: string,
): readonly Remedy[] {
  // Resuming ends a hold too.
  const isPaused = ({ ofGroup }: ReasonResponse): boolean =>
    reasons.some((each) => each.code === 'queue-paused' && each.ofGroup === ofGroup)
  return reasons
    .filter((reason) => reason.limit !== 'hold' || !isPaused(reason))
    .flatMap((reason) => remedyOf(job, reason, now) ?? [])
}

function remedyOf(job: Job, reason: ReasonResponse, now: string): Remedy | null {
  const other = reason.job
  const scope = reason.ofGroup ? 'group' : 'queue'
  const target = { queue: job.queue, ...(reason.ofGroup && { groupOf: job.id }) }
  if (reason.code === 'queue-paused') return { label: `Resume ${scope}`, run: () => resume(target) }
  if (reason.limit === 'hold') return { label: `End hold of ${scope}`, run: () => endHold(target) }
  // A new due time does not get a job past a limit.
  if (reason.limit !== undefined) return null
  if (reason.code === 'not-due') return { label: 'Run now', run: () => setTime(job, now) }
  if (reason.code === 'behind') return { label: 'Run first', run: () => runFirst(job) }
  if (reason.code === 'key-halted' && other !== null) {
    return { label: 'Skip the dead message', run: () => skipMessage(job.kind, other) }
  }
  return null
}
