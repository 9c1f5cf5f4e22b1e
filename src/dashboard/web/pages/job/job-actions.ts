import type {
  JobDetailsResponse,
  JobPageResponse,
  JobResponse,
  ReasonResponse,
} from '../../../api-types/jobs.ts'
import type { CancelResponse } from '../../../api-types/actions.ts'
import type { ExpectedJob } from '../../../api-types/requests.ts'
import { mutateJob } from '../../store/mutate.ts'
import { statusOf } from '../../format/states.ts'
import { showSkipDialog } from './skip-dialog.tsx'
import { endHold, resume } from '../queue-list/queue-actions.ts'
import { showBulkDialog } from '../../components/bulk-dialog.tsx'
import type { Bulk } from '../../components/bulk-verbs.ts'
import { navigate } from '../../store/route.ts'
import { routeUrl } from '../../format/route-url.ts'

type Job = Pick<JobDetailsResponse, 'id' | 'kind' | 'queue' | 'group' | 'dueAt' | 'messageOrder'>
/** The state that the page showed. Without one, the job was dead. */
type ShownJob = Job &
  Partial<Pick<JobResponse, 'state' | 'startedAt' | 'finishedAt'>> & { readonly waiting?: unknown }

/** The server refuses an action if the job is no longer in this state, or has ended once more. */
export function expectedOf({ state = 'dead', waiting, finishedAt }: ShownJob): ExpectedJob {
  return { state: waiting === 'suspended' ? 'suspended' : state, finishedAt }
}

export function selectionOf(job: ShownJob): Bulk['selection'] {
  return { filter: { id: [job.id] }, expected: expectedOf(job) }
}

/** A cancelled job gets its due time back: a reminder for next month must not be sent now. */
export async function retry(job: ShownJob): Promise<void> {
  if (job.messageOrder === 'skipped') return showBulkDialog({ ...oneJob(job), verb: 'Retry' })
  const body = { ids: [job.id], expected: expectedOf(job), due: 'as-before' }
  return mutateJob('jobs/retry', body, ({ job: after }) => ({ text: retriedText(job, after) }))
}

export function retriedText({ kind, state }: ShownJob, after: JobResponse | undefined): string {
  if (after !== undefined && statusOf(after) === 'refused')
    return `${kind} waits for corrected code again.`
  return state === 'cancelled' ? `${kind} is due as before.` : `${kind} runs again.`
}

/**
 * A retry undoes the cancellation of most waiting jobs. It does not restore failures, an expiry, the order of messages, or
 * what the cancellation has done to a parent or to children.
 */
export function isRestorable({
  job,
  steps,
  parent,
}: Pick<JobPageResponse, 'job' | 'steps' | 'parent'>): boolean {
  const isAlone = steps.items.length === 0 && parent === null && job.messageOrder === undefined
  return job.state === 'pending' && job.failures === 0 && job.expiresAt === null && isAlone
}

/** Asks first, and offers no undo. */
export async function cancel(job: ShownJob): Promise<void> {
  const note = job.waiting === 'suspended' ? ' Its unfinished child jobs are cancelled too.' : ''
  // The operator confirms the worst case, so the job may start or stop meanwhile.
  return showBulkDialog({ ...oneJob(job, note), selection: { ids: [job.id] }, verb: 'Cancel' })
}

/** For a job that `isRestorable`. Only the response shows whether it has a hook, or has failed since. */
export function cancelAtOnce(job: ShownJob): Promise<void> {
  const body = { ids: [job.id], expected: expectedOf(job) }
  return mutateJob<CancelResponse>('jobs/cancel', body, ({ job: after, hook }) => ({
    text: `${job.kind} was cancelled.${hook === undefined ? '' : ' Its hook was enqueued.'}`,
    undo:
      after?.state === 'cancelled' && after.failures === 0 && hook === undefined
        ? { label: 'Undo', run: () => retry(after) }
        : undefined,
  }))
}

export async function force(job: ShownJob): Promise<void> {
  const expected = { ...expectedOf(job), startedAt: job.startedAt }
  const selection = { ...selectionOf(job), expected }
  showBulkDialog({ ...oneJob(job), selection, verb: 'Cancel', isForced: true })
}

export function acknowledge(job: ShownJob): void {
  showBulkDialog({ ...oneJob(job), verb: 'Acknowledge' })
}

export function remove(job: ShownJob): void {
  showBulkDialog({
    ...oneJob(job),
    verb: 'Delete',
    changed({ applied }) {
      if (applied > 0) navigate(routeUrl('jobs'), {}, true)
    },
  })
}

function oneJob(job: ShownJob, note = ''): Omit<Bulk, 'verb'> {
  const description = `The job ${job.id} of kind \u2068${job.kind}\u2069.${note}`
  return { selection: selectionOf(job), description, closesWhenDone: true }
}

/** `dueAt`: the due time that it must still have. */
interface TimeChange extends Pick<ExpectedJob, 'dueAt'> {
  readonly at: string
  readonly why?: string
}

export function setTime(job: Job, { dueAt, ...change }: TimeChange): Promise<void> {
  const body = { ids: [job.id], expected: { state: 'pending', dueAt }, ...change }
  const { dueAt: before } = job
  return mutateJob('jobs/reschedule', body, ({ job: after }) => ({
    text: `${job.kind} was rescheduled.`,
    undo:
      before !== null && after?.state === 'pending'
        ? {
            label: 'Undo',
            run: () => setTime({ ...job, dueAt: null }, { at: before, dueAt: after.dueAt }),
          }
        : undefined,
  }))
}

/** It has no undo, because a worker may take the job at once. */
function runNow(job: Job, now: string): Promise<void> {
  const body = { ids: [job.id], expected: { state: 'pending', dueAt: job.dueAt }, at: now }
  return mutateJob('jobs/reschedule', body, () => ({ text: `${job.kind} was set to run now.` }))
}

function runFirst(job: Job): Promise<void> {
  const body = { ids: [job.id], expected: { state: 'pending' }, priority: 0 }
  const where = job.group === undefined ? job.queue : 'its group'
  return mutateJob('jobs/reschedule', body, () => ({
    text: `${job.kind} comes first in ${where}.`,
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
  const hasWorker = reasons.every(({ code }) => code !== 'no-worker')
  return reasons
    .filter(({ code }) => code !== 'behind' || hasWorker)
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
  if (reason.code === 'not-due') return { label: 'Run now', run: () => runNow(job, now) }
  if (reason.code === 'refused') return { label: 'Continue', run: () => runNow(job, now) }
  if (reason.code === 'behind') return { label: 'Run first', run: () => runFirst(job) }
  if (reason.code === 'key-halted' && other !== null) {
    return {
      label: 'Skip the dead message',
      run: async () => showSkipDialog({ outbox: job.kind, id: other }),
    }
  }
  return null
}
