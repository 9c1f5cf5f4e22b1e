import type { KindName } from './lifecycle-kinds.ts'
import { end, isPending, isRunning, jobsOf, keyText } from './lifecycle-model.ts'
import type { Job, Model } from './lifecycle-model.ts'
import type { Row } from './lifecycle-tables.ts'

// What is promised about the jobs of one key. The mill may choose when it holds, releases or supersedes a job. The model checks
// that each choice is allowed, and that no run breaks a promise.

const REPLACING: ReadonlySet<KindName> = new Set(['live', 'rerun', 'debounced'])

/** The promise that a run of this job would break, or null. */
export function brokenPromise(model: Model, job: Job): string | null {
  if (isOvertaken(model, job)) return 'a newer input of its key has started'
  const running = othersOfKey(model, job).find(isRunning)
  return job.key !== null && running !== undefined ? `it runs beside ${running.id}` : null
}

/** Whether the mill may have a choice about this job. */
export function isContested(model: Model, job: Job): boolean {
  if (job.key === null || job.status.state === 'completed') return false
  return (
    isOvertaken(model, job) ||
    othersOfKey(model, job).some(({ status }) => status.state !== 'completed')
  )
}

export function isHeld(job: Job): boolean {
  return isPending(job) && job.status.reason === 'rerun'
}

/** Applies the choices that the tables show. Returns those that are not allowed. */
export function followChoices(model: Model, rows: readonly Row[]): readonly string[] {
  const problems = rows.flatMap((row) => {
    const job = model.jobs.get(row.id)
    return (job !== undefined && follow(model, job, row)) || []
  })
  const stalled = jobsOf(model)
    .filter(isHeld)
    .filter(
      (job) =>
        !othersOfKey(model, job).some(
          (other) => isRunning(other) || (isPending(other) && !isHeld(other)),
        ),
    )
  return [...problems, ...stalled.map(({ id }) => `${id} is held, and has no job to wait for`)]
}

function follow(model: Model, job: Job, row: Row): string | null {
  if (isPending(job) && row.successor !== null) {
    const successor = othersOfKey(model, job).find(({ id }) => id === row.successor)
    const isAllowed =
      isOvertaken(model, job) || (isReplaceable(job) && (successor?.input ?? 0) > job.input)
    end(model, job, { state: 'cancelled' })
    return isAllowed ? null : `${job.id} lost its input to ${row.successor}`
  }
  if (!isHeld(job) && !isContested(model, job)) return null
  const releasedAt = releaseTime(model, job, row)
  if (isRunning(job) && releasedAt !== null) job.status = { ...job.status, due: releasedAt }
  const isWaiting = isHeld(job) || ('due' in job.status && job.status.due <= model.now)
  if (isPending(job) && isWaiting && (releasedAt !== null || row.reason === 'rerun')) {
    const due = releasedAt ?? Number.POSITIVE_INFINITY
    job.status = { ...job.status, due, reason: row.reason, isSibling: row.beside === true }
  }
  return null
}

/** A rerun is due when it is released. Another held job may go before the jobs that were enqueued after it. */
function releaseTime(model: Model, job: Job, { reason, due }: Row): number | null {
  const earliest = job.kind === 'live' || job.kind === 'rerun' ? model.now : job.createdAt
  return reason === null && due !== null && due >= earliest && due <= model.now ? due : null
}

function isReplaceable({ kind, isRetriedById }: Job): boolean {
  return REPLACING.has(kind) && !isRetriedById
}

function isOvertaken(model: Model, job: Job): boolean {
  return isReplaceable(job) && job.input < (model.startedInputs.get(keyText(job)) ?? 0)
}

function othersOfKey(model: Model, job: Job): readonly Job[] {
  return jobsOf(model).filter((other) => other !== job && keyText(other) === keyText(job))
}
