import { isDeepStrictEqual } from 'node:util'
import type { Action, Target, WorkerName } from './lifecycle-actions.ts'
import { enqueue } from './lifecycle-enqueue.ts'
import type { EnqueueResult } from './lifecycle-enqueue.ts'
import {
  cancel,
  claim,
  claimable,
  cleanUp,
  held,
  housekeep,
  isPending,
  jobsOf,
  keyText,
  redrive,
  reschedule,
  settle,
} from './lifecycle-model.ts'
import type { KindName } from './lifecycle-kinds.ts'
import { recover } from './lifecycle-losses.ts'
import type { Job, Model, PendingJob, Run } from './lifecycle-model.ts'
import { brokenPromise, isContested, isHeld } from './lifecycle-keys.ts'

/** What the mill returned for an action; null if it returns nothing. */
export type ActionResult = null | boolean | number | EnqueueResult | Changed | readonly Claimed[]

interface Changed {
  readonly matched: number
  readonly applied: number
  /** Only a change that is made in batches has a cursor. */
  readonly next?: string | null
}

/** An action and its result. */
export interface CompletedAction {
  readonly action: Action
  readonly result: ActionResult
  /** Nothing else was done at the same time. */
  readonly isAlone: boolean
}

/** A row that a claim took. */
export interface Claimed extends Run {
  readonly kind: string
  readonly at: number
  readonly ends: number
  readonly failures: number
  readonly v: number
  readonly carry: number | null
}

/** What each worker claims: which slots it has in all, of a kind and of a queue. */
export interface WorkerPlan {
  readonly queues: readonly string[]
  readonly slots: number
  readonly kindCaps: Readonly<Record<string, number>>
  readonly queueCaps: Readonly<Record<string, number>>
  readonly ratio: number | null
}

export const WORKERS: Readonly<Record<WorkerName, WorkerPlan>> = {
  ada: { queues: ['one', 'two'], slots: 3, kindCaps: {}, queueCaps: {}, ratio: null },
  bob: { queues: ['one'], slots: 2, kindCaps: {}, queueCaps: {}, ratio: 2 },
  cyd: {
    queues: ['two', 'one'],
    slots: 4,
    kindCaps: { folds: 1 },
    queueCaps: { two: 2 },
    ratio: 4,
  },
}

/** A run with what its slot was taken for. */
export interface Slot extends Run {
  readonly kind: KindName
  readonly queue: string
}

/** The runs that the workers hold, until they settle or lose them. */
export interface Runs {
  readonly held: Slot[]
  /** All runs that have started. */
  readonly started: Slot[]
}

export function isSame(a: Run, b: Run): boolean {
  return a.id === b.id && a.run === b.run && a.worker === b.worker
}

/**
 * Applies the action to the model. Returns how the mill's result differs from the model's, or null
 * if they agree. The mill may choose which jobs a claim takes, within the rules.
 */
export function applyAction(
  model: Model,
  runs: Runs,
  { action, result, isAlone }: CompletedAction,
): string | null {
  switch (action.do) {
    case 'enqueue':
      return compareResult(enqueue(model, { ...action.newJob, returnedId: idOf(result) }), result)
    case 'claim':
      return checkClaim(model, runs, {
        worker: action.worker,
        result,
        isAlone: isAlone && !action.once,
      })
    case 'settle':
      return compareResult(applySettle(model, runs, action), result)
    case 'checkpoint':
      return compareResult(applyCheckpoint(model, action.run, action.carry), result)
    case 'renew':
      return compareResult(applyRenew(model, runs, action.worker), result)
    case 'crash':
      forget(runs, ({ worker }) => worker === action.worker)
      return compareResult(null, result)
    case 'recover':
      recover(model, action.worker, (run) => runs.held.some((each) => isSame(each, run)))
      return compareResult(null, result)
    case 'cancel':
      return checkChange(model, (job) => cancel(model, job, action.force), {
        target: action.target,
        result,
        isAlone,
      })
    case 'redrive':
      return checkChange(model, (job) => redrive(model, job, 'id' in action.target), {
        target: action.target,
        result,
        isAlone,
      })
    case 'reschedule':
      return checkChange(model, (job) => reschedule(model, job, action), {
        target: action.target,
        result,
        isAlone,
      })
    case 'pause':
      model.paused.add(action.queue)
      return compareResult(null, result)
    case 'resume':
      model.paused.delete(action.queue)
      return compareResult(null, result)
    case 'housekeep':
      housekeep(model)
      return compareResult(null, result)
    case 'clean up':
      return compareResult(cleanUp(model, action.olderThan), result)
    case 'wait':
      model.now += action.ms
      return compareResult(null, result)
  }
}

function idOf(result: ActionResult): string | undefined {
  return typeof result === 'object' && result !== null && 'id' in result ? result.id : undefined
}

function compareResult(expected: ActionResult, result: ActionResult): string | null {
  if (isDeepStrictEqual(expected, result)) return null
  return `the model expects ${JSON.stringify(expected)}, the mill returned ${JSON.stringify(result)}`
}

function forget(runs: Runs, target: (run: Run) => boolean): void {
  runs.held.splice(0, runs.held.length, ...runs.held.filter((run) => !target(run)))
}

function applySettle(model: Model, runs: Runs, action: Extract<Action, { do: 'settle' }>): boolean {
  forget(runs, (run) => isSame(run, action.run))
  const job = held(model, action.run)
  if (job === null) return false
  const isApplied = settle(model, job, action.runEnd)
  if (action.follow !== null && isApplied && FOLLOWED.has(action.runEnd.how))
    enqueue(model, action.follow)
  return true
}

// After a return or a pause.
const FOLLOWED: ReadonlySet<string> = new Set(['complete', 'pause'])

function applyCheckpoint(model: Model, run: Run, carry: number): boolean {
  const job = held(model, run)
  if (job !== null) job.carry = carry
  return job !== null
}

/** Also a lease that has expired, while no other worker took the job. */
function applyRenew(model: Model, runs: Runs, worker: string): number {
  const jobs = runs.held
    .filter((run) => run.worker === worker)
    .flatMap((run) => held(model, run) ?? [])
  for (const job of jobs) {
    job.status = { ...job.status, ends: Math.max(job.status.ends, model.now + job.leaseMs) }
  }
  return jobs.length
}

function checkChange(
  model: Model,
  change: (job: Job) => boolean,
  { target, result, isAlone }: Omit<CompletedAction, 'action'> & { readonly target: Target },
): string | null {
  const targets = jobsOf(model).filter((job) =>
    'id' in target ? job.id === target.id : job.kind === target.kind,
  )
  const applied = targets.filter((job) => change(job)).length
  if ('id' in target) return compareResult({ matched: targets.length, applied, next: null }, result)
  // A filter matches only jobs that can be changed, but one may move before it is changed.
  const isLess = !isAlone && isChanged(result) && result.matched > applied
  return compareResult({ matched: isLess ? result.matched : applied, applied, next: null }, result)
}

function isChanged(result: ActionResult): result is Changed {
  return typeof result === 'object' && result !== null && 'matched' in result
}

/**
 * Checks that the claimed jobs were claimable and in the right order, and that no job with a free
 * slot was left.
 */
function checkClaim(
  model: Model,
  runs: Runs,
  { worker, result, isAlone }: Omit<CompletedAction, 'action'> & { readonly worker: WorkerName },
): string | null {
  if (!Array.isArray(result)) return 'a claim must return rows'
  const plan = WORKERS[worker]
  for (const row of result) {
    const before = model.jobs.get(row.id)
    if (before !== undefined && !hasFreeSlot(runs, worker)(before)) return `${row.id} had no slot`
    const problem = checkClaimedRow(model, row, { worker, isAlone })
    if (problem !== null) return `${row.id}: ${problem}`
    const { kind, queue } = model.jobs.get(row.id) ?? throwMissing(row.id)
    const slot: Slot = { id: row.id, run: row.run, worker, kind, queue }
    runs.held.push(slot)
    runs.started.push(slot)
  }
  // Rows that another session has locked are skipped.
  if (!isAlone) return null
  const left = claimable(model, model.now).filter(({ queue }) => plan.queues.includes(queue))
  const room = hasFreeSlot(runs, worker)
  const missed = left.find((job) => room(job) && !isContested(model, job))
  return missed === undefined ? null : `${missed.id} had a free slot and was left`
}

function checkClaimedRow(
  model: Model,
  row: Claimed,
  { worker, isAlone }: { readonly worker: WorkerName; readonly isAlone: boolean },
): string | null {
  const job = [...claimable(model, row.at), ...jobsOf(model).filter(isPending).filter(isHeld)].find(
    ({ id }) => id === row.id,
  )
  if (job === undefined) return 'could not be claimed'
  if (row.at < model.now || row.at > model.now + 10)
    return `claimed at ${row.at}, it is ${model.now}`
  if (isAlone && WORKERS[worker].ratio === null) {
    const better = claimable(model, model.now).find(
      (other) => isBetter(other, job) && !isContested(model, other),
    )
    if (better !== undefined) return `${better.id} comes first`
  }
  const broken = brokenPromise(model, job)
  if (broken !== null) return broken
  const key = keyText(job)
  model.startedInputs.set(key, Math.max(job.input, model.startedInputs.get(key) ?? 0))
  claim(job, worker, row.at)
  const { id, kind, run, failures, v, carry } = job
  const expected = {
    id,
    kind,
    run,
    worker,
    at: row.at,
    ends: row.at + job.leaseMs,
    failures,
    v,
    carry,
  }
  return isDeepStrictEqual(expected, { ...row })
    ? null
    : `claimed as ${JSON.stringify(row)}, not ${JSON.stringify(expected)}`
}

function isBetter(a: PendingJob, b: PendingJob): boolean {
  if (a.queue !== b.queue) return false
  return (
    (a.priority - b.priority ||
      a.status.due - b.status.due ||
      (a.id < b.id ? -1 : Number(a.id > b.id))) < 0
  )
}

function hasFreeSlot({ held: slots }: Runs, worker: WorkerName): (job: Job) => boolean {
  const plan = WORKERS[worker]
  const own = slots.filter((slot) => slot.worker === worker)
  const used = (is: (slot: Slot) => boolean): number => own.filter(is).length
  return (job) =>
    own.length < plan.slots &&
    used(({ kind }) => kind === job.kind) < (plan.kindCaps[job.kind] ?? plan.slots) &&
    used(({ queue }) => queue === job.queue) < (plan.queueCaps[job.queue] ?? plan.slots)
}

function throwMissing(id: string): never {
  throw new Error(`the model lost ${id}`)
}
