import type {
  ChangeResponse,
  JobDetailsResponse,
  JobResponse,
  ReasonResponse,
} from '../../../api-types/jobs.ts'
import { mutate, mutateJob } from '../../store/mutate.ts'
import { endHold, resume } from '../queue-list/queue-actions.ts'
import { showBulkDialog } from '../../components/bulk-dialog.tsx'
import type { Bulk } from '../../components/bulk-verbs.ts'
import { navigate } from '../../store/route.ts'
import { fragmentOf } from '../../format/fragment.ts'

type Job = Pick<JobDetailsResponse, 'id' | 'kind' | 'queue' | 'group' | 'dueAt' | 'messageOrder'>
type JobWithState = Job & Pick<JobResponse, 'state' | 'waiting'>

/** A cancelled job gets its due time back: a reminder for next month must not be sent now. */
export async function retry(job: Job & Partial<Pick<JobResponse, 'state'>>): Promise<void> {
  if (job.messageOrder === 'skipped') return showBulkDialog({ ...oneJob(job), verb: 'Retry' })
  const undo = {
    label: 'Cancel job',
    run: () => cancel({ ...job, state: 'pending', waiting: null }),
  }
  const text =
    job.state === 'cancelled' ? `${job.kind} is due as before.` : `${job.kind} runs again.`
  return mutateJob('jobs/retry', { ids: [job.id], due: 'as-before' }, () => ({ text, undo }))
}

/** It asks first if an undo could not restore what is lost: the work of a run, the children of a workflow, or the order of messages. */
export async function cancel(job: JobWithState): Promise<void> {
  const isSuspended = job.waiting === 'suspended'
  if (job.state !== 'running' && !isSuspended && job.messageOrder === undefined)
    return cancelAtOnce(job)
  const note = isSuspended ? ' Its unfinished child jobs are cancelled too.' : ''
  return showBulkDialog({ ...oneJob(job, note), verb: 'Cancel' })
}

function cancelAtOnce(job: Job): Promise<void> {
  const undo = { label: 'Undo', run: () => retry({ ...job, state: 'cancelled' }) }
  // It may have started since the page was loaded.
  const text = ({ running }: ChangeResponse): string =>
    running === undefined
      ? `${job.kind} was cancelled.`
      : `Cancellation was requested for ${job.kind}.`
  return mutateJob('jobs/cancel', { ids: [job.id] }, (response) => ({ text: text(response), undo }))
}

export async function force(job: Job): Promise<void> {
  showBulkDialog({ ...oneJob(job), verb: 'Cancel', isForced: true })
}

export function acknowledge(job: Job): void {
  showBulkDialog({ ...oneJob(job), verb: 'Acknowledge' })
}

export function remove(job: Job): void {
  showBulkDialog({
    ...oneJob(job),
    verb: 'Delete',
    changed({ applied }) {
      if (applied > 0) navigate(fragmentOf('jobs'), {}, true)
    },
  })
}

function oneJob({ id, kind }: Job, note = ''): Omit<Bulk, 'verb'> {
  const description = `The job ${id} of kind \u2068${kind}\u2069.${note}`
  return { selection: { ids: [id] }, description, closesWhenDone: true }
}

export function setTime(job: Job, at: string, why = ''): Promise<void> {
  const { dueAt } = job
  const undo =
    dueAt === null
      ? undefined
      : { label: 'Undo', run: () => setTime({ ...job, dueAt: null }, dueAt) }
  const body = { ids: [job.id], at, ...(why === '' ? {} : { why }) }
  return mutateJob('jobs/reschedule', body, () => ({ text: `${job.kind} was rescheduled.`, undo }))
}

export function runFirst(job: Job): Promise<void> {
  const body = { ids: [job.id], priority: 0 }
  const where = job.group === undefined ? job.queue : 'its group'
  return mutateJob('jobs/reschedule', body, () => ({
    text: `${job.kind} comes first in ${where}.`,
  }))
}

export async function skipMessage(outbox: string, id: string): Promise<void> {
  await mutate('outboxes/skip', { outbox, id }, () => ({
    text: 'The message was skipped. The next one follows.',
  }))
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
  // During a pause, ending a hold would start nothing.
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
  const { pausedSince, heldUntil } = reason
  if (pausedSince) return { label: `Resume ${scope}`, run: () => resume(target, pausedSince) }
  if (heldUntil) return { label: `End hold of ${scope}`, run: () => endHold(target, heldUntil) }
  // A new due time does not get a job past a limit.
  if (reason.limit !== undefined) return null
  if (reason.code === 'not-due') return { label: 'Run now', run: () => setTime(job, now) }
  if (reason.code === 'behind') return { label: 'Run first', run: () => runFirst(job) }
  if (reason.code === 'key-halted' && other !== null) {
    return { label: 'Skip the dead message', run: () => skipMessage(job.kind, other) }
  }
  return null
}
