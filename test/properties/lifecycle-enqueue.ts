import { MAX_DEBOUNCE_MS, decisionOf, FIRST_CARRY, WINDOW_MS } from './lifecycle-kinds.ts'
import type { KindName } from './lifecycle-kinds.ts'
import {
  entry,
  expire,
  isExpired,
  isPending,
  isRunning,
  jobsOf,
  keyText,
} from './lifecycle-model.ts'
import type { Job, Model, PendingJob } from './lifecycle-model.ts'

/** An enqueue, as passed to the model and the mill. Durations in milliseconds. */
export interface NewJob {
  readonly id: string
  readonly kind: KindName
  /** Plain jobs have no key. */
  readonly key: string
  readonly v: number
  readonly queue: string
  readonly priority: number
  readonly leaseMs: number
  readonly delay: number | null
  readonly expires: number | null
  /** The job that the mill returned. It counts only where the mill has a choice. */
  readonly returnedId?: string | undefined
}

export interface EnqueueResult {
  readonly id: string
  readonly outcome: 'inserted' | 'kept' | 'replaced' | 'merged'
}

/** What becomes of a job that is enqueued. */
export function enqueue(model: Model, newJob: NewJob): EnqueueResult {
  switch (newJob.kind) {
    case 'plain':
      return repeated(model, newJob) ?? insert(model, newJob, {})
    case 'throttled':
      return throttled(model, newJob)
    case 'folds':
    case 'debounced':
      return repeated(model, newJob) ?? insertOrResolve(model, newJob)
    case 'live':
    case 'rerun':
      return repeated(model, newJob) ?? live(model, newJob)
  }
}

function live(model: Model, newJob: NewJob): EnqueueResult {
  const running = jobsOf(model)
    .filter(isRunning)
    .find((job) => keyText(job) === keyText(newJob) && !job.status.isCancelled)
  if (running !== undefined && newJob.kind === 'live') return { id: running.id, outcome: 'kept' }
  return insertOrResolve(model, newJob, running !== undefined)
}

/** One job per window. The window outlives the job. */
function throttled(model: Model, newJob: NewJob): EnqueueResult {
  if (model.jobs.has(newJob.id)) return { id: newJob.id, outcome: 'kept' }
  const window = model.windows.get(newJob.key)
  const isOpen = window !== undefined && window.until > model.now
  if (isOpen && !isVoid(model, window.id)) return { id: window.id, outcome: 'kept' }
  model.windows.set(newJob.key, { until: model.now + WINDOW_MS, id: newJob.id })
  return insert(model, newJob, { isSibling: true })
}

/** The job died, expired, was cancelled or is to be: then its window is void. */
function isVoid(model: Model, id: string): boolean {
  const job = model.jobs.get(id)
  if (job === undefined) return false
  if (isPending(job)) return isExpired(job, model.now)
  return isRunning(job) ? job.status.isCancelled : job.status.state !== 'completed'
}

/** An id of which there is a record. */
function repeated(model: Model, { id }: NewJob): EnqueueResult | null {
  const own = model.jobs.get(id) ?? jobsOf(model).find((job) => job.mergedIds.includes(id))
  return own === undefined ? null : { id: own.id, outcome: 'kept' }
}

/** Decided by a read: an expired job moves to its end only if its slot is needed. */
function insertOrResolve(model: Model, newJob: NewJob, isRerun = false): EnqueueResult {
  if (candidate(model, newJob) !== undefined) return resolveDuplicate(model, newJob)
  sweep(model, newJob)
  return insert(model, newJob, { isRerun })
}

/** The first step of an insert. Statements of others may come between it and the decision. */
export function sweep(model: Model, newJob: NewJob): void {
  const holder = ofKey(model, newJob).find((job) => !job.status.isSibling)
  if (holder !== undefined && isExpired(holder, model.now)) expire(model, holder)
}

/** The newest pending job of the key, and what becomes of the two. */
function resolveDuplicate(model: Model, newJob: NewJob): EnqueueResult {
  const job = candidate(model, newJob)
  if (job === undefined) throw new Error(`the model has no job that ${newJob.id} could meet`)
  const decision = newJob.kind === 'folds' ? decisionOf(newJob.v) : 'replace'
  if (decision === 'independent') return insert(model, newJob, { isSibling: true })
  if (decision !== 'keep') fold(model, job, newJob)
  if (decision === 'replace') {
    Object.assign(job, { v: newJob.v, carry: null, failures: 0, forgivenRun: job.run })
  }
  if (decision === 'merge') {
    Object.assign(job, { v: job.v + newJob.v, carry: (job.carry ?? FIRST_CARRY) + 1 })
  }
  if (decision === 'replace' && job.status.reason !== 'rerun') {
    job.status = { ...job.status, reason: null }
  }
  job.journal.push(entry('merged', job, ` ${decision} ${newJob.id}`))
  job.mergedIds.push(newJob.id)
  return { id: job.id, outcome: OUTCOMES[decision] }
}

const OUTCOMES = { keep: 'kept', replace: 'replaced', merge: 'merged' } as const

function fold(model: Model, job: PendingJob, newJob: NewJob): void {
  const { status } = job
  const incoming = newJob.expires === null ? null : model.now + newJob.expires
  job.input = model.inputs += 1
  job.isRetriedById = false
  job.queue = newJob.queue
  job.leaseMs = newJob.leaseMs
  job.priority = Math.min(job.priority, newJob.priority)
  const expires =
    status.expires === null || incoming === null ? null : Math.max(status.expires, incoming)
  const keepsBackoff =
    newJob.kind === 'folds' &&
    decisionOf(newJob.v) === 'merge' &&
    (status.reason === 'retry' || status.reason === 'recover') &&
    (expires === null || status.due < expires)
  const due = keepsBackoff ? status.due : dueTogether(model, job, newJob)
  job.status = {
    ...status,
    due,
    reason: status.reason === 'rerun' && due !== status.due ? null : status.reason,
    expires,
  }
}

function dueTogether(
  model: Model,
  { status, kind, createdAt }: PendingJob,
  newJob: NewJob,
): number {
  const isHeld = status.reason === 'rerun'
  if (kind !== 'debounced')
    return isHeld ? status.due : Math.min(status.due, model.now + (newJob.delay ?? 0))
  const debounced = Math.min(createdAt + MAX_DEBOUNCE_MS, model.now + WINDOW_MS)
  // The delay of the last call applies even after `atMost`.
  const due = newJob.delay === null ? debounced : Math.max(debounced, model.now + newJob.delay)
  // A held job counts as due now.
  return isHeld && due === model.now ? status.due : due
}

/** Calls merge into the newest job. If that is not pending, or the key has independent jobs, any pending one will do. */
function candidate(model: Model, newJob: NewJob): PendingJob | undefined {
  const all = jobsOf(model).filter((job) => keyText(job) === keyText(newJob))
  const pending = ofKey(model, newJob).filter((job) => !isExpired(job, model.now))
  const newest = pending.find((job) =>
    all.every((other) => other.input <= job.input && !other.isIndependent),
  )
  return newest ?? pending.find(({ id }) => id === newJob.returnedId) ?? pending[0]
}

function ofKey(model: Model, newJob: NewJob): readonly PendingJob[] {
  return jobsOf(model)
    .filter(isPending)
    .filter((job) => keyText(job) === keyText(newJob))
}

function insert(
  model: Model,
  newJob: NewJob,
  { isRerun = false, isSibling = false }: { isRerun?: boolean; isSibling?: boolean },
): EnqueueResult {
  const { id, kind, v, queue, priority, leaseMs, expires } = newJob
  const delay = kind === 'debounced' ? WINDOW_MS : (newJob.delay ?? 0)
  const job: Job = {
    id,
    kind,
    key: kind === 'plain' ? null : newJob.key,
    createdAt: model.now,
    queue,
    priority,
    leaseMs,
    v,
    input: (model.inputs += 1),
    isIndependent: isSibling,
    isRetriedById: false,
    carry: null,
    run: 0,
    failures: 0,
    status: {
      state: 'pending',
      due: isRerun ? Number.POSITIVE_INFINITY : model.now + delay,
      expires: expires === null ? null : model.now + expires,
      reason: isRerun ? 'rerun' : null,
      isSibling,
    },
    journal: [],
    losses: [],
    forgivenRun: 0,
    mergedIds: [],
  }
  model.jobs.set(id, job)
  return { id, outcome: 'inserted' }
}
