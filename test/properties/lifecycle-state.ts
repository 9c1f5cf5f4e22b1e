import type { Action, ActionSpec, Target } from './lifecycle-actions.ts'
import type { NewJob } from './lifecycle-enqueue.ts'
import type { Runs } from './lifecycle-apply.ts'
import { emptyModel, jobsOf, keyText } from './lifecycle-model.ts'
import type { Job, Model } from './lifecycle-model.ts'
import { isContested } from './lifecycle-keys.ts'
import { WINDOW_MS } from './lifecycle-kinds.ts'

/** The state of a sequence: the model, the workers' runs, and the jobs enqueued so far. */
export interface SequenceState {
  readonly model: Model
  readonly runs: Runs
  readonly newJobs: readonly NewJob[]
}

export function createState(now: number): SequenceState {
  return { model: emptyModel(now), runs: { held: [], started: [] }, newJobs: [] }
}

/** One action, or two that run concurrently in two sessions. */
export function toActions(state: SequenceState, spec: ActionSpec): readonly Action[] {
  if (spec.do !== 'together') return [toAction(state, spec) ?? []].flat()
  const [first, second] = spec.actionSpecs.map((each, index) => toAction(state, each, index))
  if (first === undefined || first === null) return [second ?? []].flat()
  return second === undefined ||
    second === null ||
    conflict(first, second) ||
    hidesChoice(state.model, [first, second])
    ? [first]
    : [first, second]
}

/** The model sees the mill's choices only after both actions, so neither may change a job that the other decides about. */
function hidesChoice(model: Model, actions: readonly Action[]): boolean {
  const decides = actions.some((action) => ['claim', 'settle', 'cancel'].includes(action.do))
  const contested = jobsOf(model).filter((job) => isContested(model, job))
  return decides && contested.some((job) => actions.some((action) => mayChange(action, job)))
}

function mayChange(action: Action, job: Job): boolean {
  if (action.do === 'enqueue') return keyText(action.newJob) === keyText(job)
  if (!('target' in action)) return action.do === 'housekeep'
  return 'id' in action.target ? action.target.id === job.id : action.target.kind === job.kind
}

/** A worker claims once at a time, and settles a run once. */
function conflict(a: Action, b: Action): boolean {
  if (a.do === 'claim' && b.do === 'claim') return a.worker === b.worker
  return a.do === 'settle' && b.do === 'settle' && a.run.id === b.run.id
}

/** Resolves a spec to an action; null if there is no job or run to apply it to. */
function toAction(
  state: SequenceState,
  spec: Exclude<ActionSpec, { do: 'together' }>,
  nth = 0,
): Action | null {
  const { model, runs, newJobs } = state
  switch (spec.do) {
    case 'enqueue':
      return { do: 'enqueue', newJob: createJob(state, spec.newJob, nth) }
    case 'repeat': {
      const newJob = nthOf(newJobs, spec.nth)
      return newJob === null ? null : { do: 'enqueue', newJob }
    }
    case 'settle': {
      const run = nthOf(runs.held, spec.nth)
      if (run === null) return null
      const follows = spec.follow ? createJob(state, PLAIN, nth) : null
      return { do: 'settle', run: runIn(run), runEnd: spec.runEnd, follow: follows }
    }
    case 'settle late': {
      const run = nthOf(runs.started, spec.nth)
      return run === null
        ? null
        : { do: 'settle', run: runIn(run), runEnd: spec.runEnd, follow: null }
    }
    case 'checkpoint': {
      const run = nthOf(runs.started, spec.nth)
      return run === null ? null : { do: 'checkpoint', run: runIn(run), carry: spec.carry }
    }
    case 'cancel':
    case 'redrive':
    case 'reschedule':
      return changeOf(model, spec)
    default:
      return spec
  }
}

const PLAIN: Omit<NewJob, 'id'> = {
  kind: 'plain',
  key: 'a',
  v: 9,
  queue: 'one',
  priority: 5,
  leaseMs: 30_000,
  delay: null,
  expires: null,
}

/** Ids are not in the order of the enqueues, as with several producers. */
function createJob({ newJobs }: SequenceState, generated: Omit<NewJob, 'id'>, nth: number): NewJob {
  const number = newJobs.length * 2 + 1 + nth
  const id = `01${(number * 7) % 10}${String(number).padStart(23, '0')}`
  const { kind, delay, expires } = generated
  // An expiry before the due time is refused.
  const waitMs = Math.max(delay ?? 0, kind === 'debounced' ? WINDOW_MS : 0)
  return {
    ...generated,
    id,
    expires: expires === null || expires > waitMs ? expires : waitMs + expires,
  }
}

function changeOf(
  model: Model,
  spec: Extract<ActionSpec, { do: 'cancel' | 'redrive' | 'reschedule' }>,
): Action | null {
  const job = nthOf(jobsOf(model), spec.nth)
  if (job === null) return null
  const target: Target = spec.all ? { kind: job.kind } : { id: job.id }
  switch (spec.do) {
    case 'cancel':
      return { do: 'cancel', target, force: spec.force }
    case 'redrive':
      return { do: 'redrive', target }
    case 'reschedule': {
      const { delay, priority } = spec
      return delay === null && priority === null
        ? null
        : { do: 'reschedule', target, delay, priority }
    }
  }
}

function runIn({ id, run, worker }: Runs['held'][number]): {
  id: string
  run: number
  worker: string
} {
  return { id, run, worker }
}

function nthOf<T>(items: readonly T[], nth: number): T | null {
  return items[nth % Math.max(1, items.length)] ?? null
}
