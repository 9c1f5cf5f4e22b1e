import { retryDelay } from '../../core/backoff.ts'
import { encodeJson } from '../../core/json.ts'
import { recordError } from '../../core/recorded-error.ts'
import type { RecordedError } from '../../core/recorded-error.ts'
import { untilAborted } from '../../core/wait.ts'
import { CancelledError, LeaseLostError, shown, ShutdownError } from '../../errors.ts'
import { IN_PLACE_CURVE } from '../../jobs/define/step-options.ts'
import type { AttemptSettings } from '../../jobs/define/step-options.ts'
import { isFinal } from '../run/final-errors.ts'
import { isOne } from '../run/run-values.ts'
import { controlErrorOf, GiveUp, RetryIn } from '../settle/control-errors.ts'
import { isShutdown } from '../settle/interruptions.ts'
import { isTableError } from '../settle/table-errors.ts'
import type { Backoff } from './backoffs.ts'
import type { Step } from './recorder.ts'
import type { StepRow } from './step-statements.ts'
import { decodeValue } from './step-values.ts'
import type { WorkflowHost } from './workflow-host.ts'
import type { Workflow } from './workflow.ts'

/** The attempts of one step: how many it gets, and when. */
export interface Attempts {
  readonly workflow: Workflow
  readonly step: Step
  readonly settings: AttemptSettings
  /** An attempt that does not end is rolled back, so it is never in doubt. */
  readonly isTransaction: boolean
  /** Makes one attempt, and records it if it succeeds. Otherwise returns what the step threw. */
  readonly perform: (attempt: Attempt) => Promise<{ readonly error: unknown } | undefined>
}

export interface Attempt {
  readonly row: StepRow
  readonly number: number
  /** Aborts at the timeout of the step. Undefined: it has none. */
  readonly timeout: AbortSignal | undefined
}

/** The error of a step as it is stored. */
export interface StepErrorValue extends RecordedError {
  readonly inDoubt?: true
}

/** Goes on from the row of the log. */
export async function startAttempts(attempts: Attempts, row: StepRow): Promise<void> {
  const { workflow, step, isTransaction } = attempts
  const { host, recorder } = workflow
  if (row.is_last_attempt === true && host.failuresAtStart >= host.policy.failures) {
    const error = new Error(
      'its last attempt did not end: the run timed out, or its worker was lost',
    )
    const failed = { ...row, failures: (row.failures ?? 0) + 1 }
    return recorder.record(step, failed, {
      outcome: 'failed',
      value: errorText(error, !isTransaction),
    })
  }
  // Runs that timed out or were lost could not count their failure in the log.
  const counted = Math.min(recorder.log.maxFailures, host.policy.failures - 1)
  const lost = Math.max(0, host.failures - counted)
  const next = { ...row, failures: (row.failures ?? 0) + lost }
  const isInDoubt = lost > 0 || decodeValue<StepErrorValue | undefined>(row.value)?.inDoubt === true
  if (row.until === null) return attempt(attempts, next, isInDoubt)
  return backOff(attempts, { row: next, isInDoubt, thrown: undefined })
}

async function attempt(attempts: Attempts, previous: StepRow, wasInDoubt: boolean): Promise<void> {
  const { workflow, step, settings, isTransaction } = attempts
  const { host, recorder } = workflow
  const { clock } = host.services
  recorder.mustGoOn()
  const number = (previous.failures ?? 0) + 1
  const isLast = number >= (settings.failures ?? host.policy.failures)
  const isMarked = isLast || host.failures + 1 >= host.policy.failures
  const row = { ...previous, started_at: clock.now(), until: null, is_last_attempt: null }
  // Only an attempt whose loss would end the job costs this write.
  if (isMarked) {
    await recorder.save({ ...row, is_last_attempt: true })
    recorder.mustGoOn()
    workflow.lastAttempts.add(step)
  }
  const { timeout, cancel } = startTimeout(attempts)
  const thrown = await attempts.perform({ row, number, timeout }).finally(() => {
    cancel()
    workflow.lastAttempts.delete(step)
  })
  if (thrown === undefined) return undefined
  const { error } = thrown
  if (endsRun(host, error)) {
    // The hook of the job must find the step in the log: it may have taken effect.
    if (host.stop.reason instanceof CancelledError && !isTransaction && !recorder.isOver)
      await recorder.save({ ...row, value: errorText(error, true) })
    throw error
  }
  host.onStepFailure()
  const isInDoubt = !isTransaction && (wasInDoubt || timeout?.aborted === true)
  const failed = { ...row, failures: number, value: errorText(error, isInDoubt) }
  const control = controlErrorOf(error)
  if (isLast || isFinal(error) || control instanceof GiveUp)
    return recorder.record(step, failed, { outcome: 'failed', value: failed.value })
  const curve = settings.backoff ?? (settings.isInPlace ? IN_PLACE_CURVE : host.policy.backoff)
  const delay = control instanceof RetryIn ? control.delayMs : retryDelay(curve, host.id, number)
  const waiting = { ...failed, until: clock.now() + Math.floor(delay) }
  if (recorder.isOver) return undefined
  await recorder.save(waiting)
  return backOff(attempts, { row: waiting, isInDoubt, thrown })
}

function backOff(
  attempts: Attempts,
  {
    row,
    isInDoubt,
    thrown,
  }: { readonly row: StepRow; readonly isInDoubt: boolean } & Pick<Backoff, 'thrown'>,
): void {
  const { workflow, step, settings } = attempts
  workflow.backoffs.add({
    step,
    until: row.until ?? 0,
    failures: row.failures ?? 0,
    isInPlace: settings.isInPlace === true,
    thrown,
    attempt: () => attempt(attempts, row, isInDoubt),
  })
}

function startTimeout({
  workflow,
  step,
  settings: { timeoutMs },
}: Attempts): Pick<Attempt, 'timeout'> & { readonly cancel: () => void } {
  if (timeoutMs === undefined) return { timeout: undefined, cancel: () => undefined }
  const controller = new AbortController()
  const cancel = workflow.host.services.clock.after(timeoutMs, () => {
    const message = `the step ${shown(step.name)} took longer than its timeout of ${timeoutMs} ms`
    controller.abort(new DOMException(message, 'TimeoutError'))
  })
  return { timeout: controller.signal, cancel }
}

/** Rejects at the timeout, even if the function of the step goes on. */
export function withinTimeout<T>({ timeout }: Attempt, work: Promise<T>): Promise<T> {
  return timeout === undefined ? work : untilAborted(timeout, work)
}

/** Such an error is not the failure of the step, and uses up no attempt. */
function endsRun({ stop }: WorkflowHost, error: unknown): boolean {
  const isStopped =
    stop.reason instanceof ShutdownError ? isShutdown(error, stop) : stop.reason !== undefined
  return isStopped || isOne(error, LeaseLostError) || isTableError(error)
}

function errorText(error: unknown, isInDoubt: boolean): string {
  return encodeJson({ ...recordError(error), ...(isInDoubt && { inDoubt: true }) })
}
