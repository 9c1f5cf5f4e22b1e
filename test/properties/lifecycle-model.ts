import { ALONE } from '../../src/worker/settle/expired-leases.ts'
import type { Lapse } from '../../src/worker/settle/expired-leases.ts'
import { BACKOFF_BASE, KEEP, MAX_FAILURES } from './lifecycle-kinds.ts'
import type { KindName } from './lifecycle-kinds.ts'

/**
 * A model of the job lifecycle without a database: each transition, on plain values. Times are in
 * milliseconds; everything happens at `now`.
 */
export interface Model {
  now: number
  readonly jobs: Map<string, Job>
  /** Of throttled keys. */
  readonly windows: Map<string, { readonly until: number; readonly id: string }>
  readonly paused: Set<string>
  /** How many inputs were stored. */
  inputs: number
  /** The number of the newest input that has started, by key. */
  readonly startedInputs: Map<string, number>
}

export interface Job {
  readonly id: string
  readonly kind: KindName
  readonly key: string | null
  readonly createdAt: number
  queue: string
  priority: number
  leaseMs: number
  v: number
  /** The number of its input, in the order of the calls. */
  input: number
  isIndependent: boolean
  isRetriedById: boolean
  carry: number | null
  run: number
  failures: number
  status: JobStatus
  readonly journal: string[]
  readonly losses: LostRun[]
  /** Its failure count was reset after this run. */
  forgivenRun: number
  /** The ids of jobs that were merged into it. */
  readonly mergedIds: string[]
}

/** A run that a worker lost: recovery judges the next one by it. */
export interface LostRun {
  readonly worker: string
  readonly run: number
  readonly at: number
  readonly isSpared: boolean
}

export type JobStatus = Pending | Running | Ended

export interface Pending {
  readonly state: 'pending'
  readonly due: number
  readonly expires: number | null
  readonly reason: string | null
  /** It waits beside the one job of its key that others merge with. */
  readonly isSibling: boolean
}

export interface Running {
  readonly state: 'running'
  readonly worker: string
  readonly began: number
  readonly ends: number
  readonly due: number
  readonly expires: number | null
  readonly isCancelled: boolean
}

export interface Ended {
  readonly state: 'completed' | 'dead' | 'cancelled'
  readonly reason: string | null
  readonly at: number
  readonly prune: number
}

/** Identifies a run. It fences everything that the run writes. */
export interface Run {
  readonly id: string
  readonly run: number
  readonly worker: string
}

export type PendingJob = Job & { status: Pending }
export type RunningJob = Job & { status: Running }

export function emptyModel(now: number): Model {
  return {
    now,
    jobs: new Map(),
    windows: new Map(),
    paused: new Set(),
    inputs: 0,
    startedInputs: new Map(),
  }
}

export function isPending(job: Job): job is PendingJob {
  return job.status.state === 'pending'
}

export function isRunning(job: Job): job is RunningJob {
  return job.status.state === 'running'
}

export function isExpired({ status }: PendingJob, now: number): boolean {
  return status.expires !== null && status.expires <= now
}

/** All jobs, sorted by id. */
export function jobsOf(model: Model): readonly Job[] {
  return [...model.jobs.values()].toSorted((a, b) => (a.id < b.id ? -1 : 1))
}

/** What a worker of these kinds and queues could take at this instant. */
export function claimable(model: Model, at: number): readonly PendingJob[] {
  return jobsOf(model)
    .filter(isPending)
    .filter((job) => job.status.due <= at && !isExpired(job, at) && !model.paused.has(job.queue))
}

export function claim(job: PendingJob, worker: string, at: number): void {
  const { due, expires } = job.status
  job.run += 1
  const ends = at + job.leaseMs
  Object.assign(job, {
    status: { state: 'running', worker, began: at, ends, due, expires, isCancelled: false },
  })
}

/** The run's job while its lease is still its own. */
export function held(model: Model, { id, run, worker }: Run): RunningJob | null {
  const job = model.jobs.get(id)
  if (job === undefined || !isRunning(job)) return null
  return job.run === run && job.status.worker === worker ? job : null
}

export interface RunEnd {
  readonly how: 'complete' | 'pause' | 'retry' | 'give-up' | 'undecodable' | 'release' | 'lapse'
  /** The delay of a pause or a retry; null: by the backoff. */
  readonly ms: number | null
  /** The new carry; null: unchanged. */
  readonly carry: number | null
  /** How an expired lease counts. */
  readonly lapse?: Lapse | undefined
}

/**
 * What becomes of a job after a run. False where the job ended instead of continuing as the run
 * requested.
 */
export function settle(model: Model, job: RunningJob, runEnd: RunEnd): boolean {
  const { how } = runEnd
  if (how === 'complete') return end(model, job, { state: 'completed' })
  if (job.status.isCancelled) return !end(model, job, { state: 'cancelled' })
  const failures = job.failures + 1
  const { due } = job.status
  switch (how) {
    case 'pause':
      return requeue(job, {
        outcome: 'paused',
        reason: 'pause',
        due: model.now + (runEnd.ms ?? 0),
        ...left(runEnd),
      })
    case 'release':
      return requeue(job, { outcome: 'released', reason: 'release', due })
    case 'give-up':
      return end(model, job, { state: 'dead', reason: 'gave-up', failures })
    case 'undecodable':
      return end(model, job, { state: 'dead', reason: 'undecodable', failures })
    case 'retry': {
      if (failures >= MAX_FAILURES)
        return end(model, job, { state: 'dead', reason: 'failed', failures })
      const next = model.now + (runEnd.ms ?? BACKOFF_BASE * failures)
      return requeue(job, {
        outcome: 'retried',
        reason: 'retry',
        due: next,
        failures,
        ...left(runEnd),
      })
    }
    case 'lapse':
      return lapse(model, job, runEnd.lapse ?? ALONE)
  }
}

function lapse(
  model: Model,
  job: RunningJob,
  { isFailure, extraDelayMs: apartMs }: Lapse,
): boolean {
  const failures = job.failures + 1
  if (isFailure && failures >= MAX_FAILURES) {
    return end(model, job, { state: 'dead', reason: 'failed', failures })
  }
  const { worker } = job.status
  job.losses.push({ worker, run: job.run, at: model.now, isSpared: !isFailure })
  const due = model.now + BACKOFF_BASE * failures + apartMs
  const counted = isFailure ? { failures } : {}
  return requeue(job, { outcome: 'stale-recovered', reason: 'recover', due, ...counted })
}

function left({ carry }: RunEnd): { carry?: number } {
  return carry === null ? {} : { carry }
}

interface Return {
  readonly outcome: string
  readonly reason: string
  readonly due: number
  readonly failures?: number
  readonly carry?: number
}

function requeue(job: RunningJob, { outcome, reason, due, ...rest }: Return): boolean {
  const { expires } = job.status
  Object.assign(job, rest)
  job.journal.push(entry(outcome, job))
  Object.assign(job, {
    status: { state: 'pending', due, expires, reason, isSibling: job.key !== null },
  })
  return true
}

export interface End {
  readonly state: Ended['state']
  readonly reason?: string
  readonly failures?: number
}

export function end(model: Model, job: Job, { state, reason, failures }: End): boolean {
  const prune = model.now + KEEP[state]
  job.failures = failures ?? job.failures
  job.status = { state, reason: reason ?? null, at: model.now, prune }
  return true
}

/** Returns whether it applied. */
export function cancel(model: Model, job: Job, isForced: boolean): boolean {
  if (isPending(job) || (isRunning(job) && isForced)) return end(model, job, { state: 'cancelled' })
  if (!isRunning(job)) return false
  job.status = { ...job.status, isCancelled: true }
  return true
}

/** Retries a dead or cancelled job. Returns whether it applied. */
export function redrive(model: Model, job: Job, isById: boolean): boolean {
  const { status } = job
  if (status.state !== 'dead' && status.state !== 'cancelled') return false
  job.journal.push(entry(status.state, job))
  job.isRetriedById = isById
  job.failures = 0
  job.forgivenRun = job.run
  job.journal.push(entry('redriven', job))
  const isSibling = job.key !== null
  job.status = { state: 'pending', due: model.now, expires: null, reason: 'redrive', isSibling }
  return true
}

/** Returns whether it applied. */
export function reschedule(
  model: Model,
  job: Job,
  to: { readonly delay: number | null; readonly priority: number | null },
): boolean {
  if (!isPending(job)) return false
  const { status } = job
  job.priority = to.priority ?? job.priority
  if (to.delay !== null) {
    const reason = status.reason === 'rerun' ? null : status.reason
    job.status = { ...status, due: model.now + to.delay, reason }
  }
  job.journal.push(entry('rescheduled', job))
  return true
}

/** Ends expired jobs, and deletes records whose retention is over. */
export function housekeep(model: Model): void {
  for (const job of jobsOf(model).filter(isPending)) {
    if (isExpired(job, model.now)) expire(model, job)
  }
  for (const { id, status } of jobsOf(model)) {
    if ('prune' in status && status.prune < model.now) model.jobs.delete(id)
  }
}

export function expire(model: Model, job: PendingJob): void {
  end(model, job, { state: 'dead', reason: 'expired' })
}

/** A manual cleanup. Returns how many records it deleted. */
export function cleanUp(model: Model, olderThan: number): number {
  const old = jobsOf(model).filter(
    ({ status }) => 'at' in status && status.at < model.now - olderThan,
  )
  for (const { id } of old) model.jobs.delete(id)
  return old.length
}

export function keyText({ kind, key }: Pick<Job, 'kind' | 'key'>): string {
  return `${kind} ${key ?? ''}`
}

/** An entry of the journal as a snapshot shows it. */
export function entry(outcome: string, { run, failures }: Job, decision = ''): string {
  return `${outcome} ${run}/${failures}${decision}`
}
