import type { RecordedError } from '../../core/recorded-error.ts'
import { describeValue } from '../../errors.ts'

/** Why the hook of a job blocks its retry. Only a workflow has `hook-has-run`. */
export type HookState = 'hook-unfinished' | 'hook-has-run' | null

/** What a retry needs to know about a step. Times are in milliseconds since the Unix epoch. */
export interface StepFacts {
  readonly name: string
  readonly type: 'step' | 'sleep' | 'signal' | 'call' | 'call-many'
  readonly outcome: 'waiting' | 'completed' | 'failed' | 'timed-out'
  readonly entry: number
  readonly started_at: number
  readonly finished_at: number | null
  /** It failed or timed out (also a `receive`), or is a `callMany` of which a child did not complete. */
  readonly is_failure: boolean
  /** Null: an earlier release recorded the outcome. */
  readonly is_handled: boolean | null
  readonly child: string | null
  /** Of a call: the strictest state among its children. */
  readonly child_hook: HookState
  /** It has `atMostOnce` and has failed. Even a function that throws may have taken effect. */
  readonly is_in_doubt: boolean
  /** It is a `run.gather`, or a `run.callMany` that threw, after whose failure the handler has continued. */
  readonly is_caught_gather?: boolean
  /** Of a `callMany`: the children that did not complete, and have failures or calls of their own. */
  readonly children_to_check: readonly string[] | null
}

export interface EndedWorkflow {
  /** In the order in which the handler started them. */
  readonly steps: readonly StepFacts[]
  readonly error: RecordedError | null
  /** Its hook has completed. */
  readonly isCleanedUp: boolean
}

/** What a manual retry does to the steps of a workflow (ADR 30). The arrays hold step names. */
export interface RetryPlan {
  readonly forget: readonly string[]
  /** The step `from` and all later ones. */
  readonly discard: readonly string[]
  /** The forgotten steps whose work is done again, with new keys or new children. */
  readonly repeat: readonly string[]
  /** All steps get new keys, including those without a record: the hook has undone whatever took effect. */
  readonly renewsKeys: boolean
  /** Completed steps that stay recorded, although they followed a failure that is forgotten. */
  readonly afterFailure: readonly string[]
  /** It repeats a failure after which the handler continued or gave up, for example with a refund. */
  readonly repeatsCaught: boolean
}

/** Null: the workflow has no step named `from`. */
export function planRetry(workflow: EndedWorkflow, from?: string): RetryPlan | null {
  const { steps, error, isCleanedUp } = workflow
  const first = from === undefined ? steps.length : steps.findIndex(({ name }) => name === from)
  if (first === -1) return null
  const [earlier, later] = [steps.slice(0, first), steps.slice(first)]
  const handled = handledFailures(steps)
  const hasEnded = endedBy(error)
  const failures = earlier.filter(
    (step) => step.is_failure && (hasEnded(step) || !handled.has(step)),
  )
  // The end of the job has cancelled the children of open calls. Open steps get all their attempts again.
  const open = earlier.filter((step) => step.outcome === 'waiting' && !isWait(step))
  const caught = failures.filter((step) => handled.has(step))
  const failedAt = Math.min(...caught.map(({ finished_at }) => finished_at ?? Infinity))
  const afterFailure = earlier.filter(
    (step) =>
      step.outcome === 'completed' &&
      !isWait(step) &&
      step.started_at >= failedAt &&
      step.entry > (caught[0]?.entry ?? 0),
  )
  const renewsKeys = isCleanedUp && from !== undefined
  const getsNewKey = ({ type }: StepFacts): boolean => renewsKeys && type === 'step'
  const hasGivenUp = error?.name === 'GiveUp' && error.failedSteps?.length === 0
  // A failure that `callMany` only counted was not caught, and a timeout that `from` discards is ordinary control flow.
  const repeatsCaught = [
    ...failures,
    ...later.filter((step) => step.is_failure && !isWait(step)),
  ].some((step) =>
    step.type === 'call-many' ? step.is_caught_gather === true : hasGivenUp || handled.has(step),
  )
  return {
    repeatsCaught,
    forget: [...failures, ...open, ...later].map(nameOf),
    discard: later.map(nameOf),
    repeat: [
      ...[...failures, ...open].filter(getsNewKey),
      ...later.filter(
        (step) => step.outcome === 'completed' || step.type === 'call-many' || getsNewKey(step),
      ),
    ].map(nameOf),
    renewsKeys,
    afterFailure: afterFailure.map(nameOf),
  }
}

/** Whether the plan repeats an at-most-once step that may have taken effect. */
export function repeatsStepInDoubt(steps: readonly StepFacts[], plan: RetryPlan): boolean {
  const forgotten = new Set(plan.forget)
  return steps.some(({ is_in_doubt, name }) => is_in_doubt && forgotten.has(name))
}

const nameOf = ({ name }: StepFacts): string => name

function isWait({ type }: StepFacts): boolean {
  return type === 'sleep' || type === 'signal'
}

/** Workers before migration 0026 do not mark these. For their rows, any step that began later counts. */
function handledFailures(steps: readonly StepFacts[]): ReadonlySet<StepFacts> {
  const handled = new Set<StepFacts>()
  let [lastStart, lastUnmarkedStart] = [-Infinity, -Infinity]
  for (const step of steps.toReversed()) {
    const laterStart = step.is_handled === null ? lastStart : lastUnmarkedStart
    if (step.is_handled === true || laterStart >= (step.finished_at ?? Infinity)) handled.add(step)
    lastStart = Math.max(lastStart, step.started_at)
    if (step.is_handled === null && step.outcome !== 'waiting')
      lastUnmarkedStart = Math.max(lastUnmarkedStart, step.started_at)
  }
  return handled
}

/** Checks whether the failure of a step is the error of the job, or a cause of it. */
function endedBy(error: RecordedError | null): (step: StepFacts) => boolean {
  if (error === null) return () => false
  if (error.failedSteps !== undefined) {
    const entries = new Set(error.failedSteps)
    return ({ entry }) => entries.has(entry)
  }
  // Workers before migration 0026 left only the text. Causes after the first match may be those of a child.
  const text = `${error.name}: ${error.message}\n${error.stack ?? ''}`
  const headings = [...text.matchAll(HEADING)].map(([line]) => line)
  const [first = ''] = headings
  if (first.replace(PREFIX, '').startsWith('GiveUp')) return () => false
  const thrown = [first, ...headings.filter((line) => line.startsWith('['))]
  return ({ name, type, child }) => {
    if (type === 'call') return text.includes(`See job ${child}.`)
    const start =
      type === 'step'
        ? `StepFailedError: the step ${describeValue(name)} has failed`
        : `WaitTimeoutError: the signal ${describeValue(name)} did not arrive`
    return thrown.some((line) => line.replace(PREFIX, '').startsWith(start))
  }
}

const PREFIX = /^(?:Caused by: |\[\d+ of \d+\] )/
const HEADING =
  /^(?:Caused by: |\[\d+ of \d+\] )?(?:GiveUp|StepFailedError|CallFailedError|WaitTimeoutError): .*/gm
