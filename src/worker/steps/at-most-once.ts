import { createSharedController } from '../../core/async/signals.ts'
import { ShutdownError } from '../../errors.ts'
import type { StepRow } from './step-statements.ts'
import type { Workflow } from './workflow.ts'

// An at-most-once step commits a mark before its function is called. Only an outcome replaces the mark, or a run that
// knows that the call had no effect. Any run that finds the mark fails the step, however the earlier run has ended.

// The mark is in `value`, because a manual retry keeps that. As JSON null it reads as "no error yet".
const MARK = 'null'

/** With `is_last_attempt`, a lost job gets another run. Without `failures`, the job accepts no merges. */
export function marked(row: StepRow): StepRow {
  return { ...row, failures: null, is_last_attempt: true, value: MARK }
}

export function unmarked(row: StepRow): StepRow {
  return { ...row, failures: null }
}

/** No other outcome keeps `is_last_attempt`. A retry by filter recognizes the step by it. */
export function failedOnce(
  value: string | null,
): Pick<StepRow, 'outcome' | 'value' | 'is_last_attempt'> {
  return { outcome: 'failed', value, is_last_attempt: true }
}

export function hasMark(row: StepRow | undefined): boolean {
  return row?.value === MARK
}

/** Whether a release without `atMostOnce` has recorded an attempt, since the last manual retry. */
export function hasOrdinaryAttempt(row: StepRow): boolean {
  const { start_order, failures, value, is_last_attempt } = row
  return start_order > 0 && failures !== null && (value !== null || is_last_attempt === true)
}

const signals = new WeakMap<Workflow, AbortSignal>()

/** Like the run's signal, but a shutdown aborts it only after the grace period: no other worker can repeat the call. */
export function signalWithGrace(workflow: Workflow): AbortSignal {
  const known = signals.get(workflow)
  if (known !== undefined) return known
  const { host, rollback } = workflow
  const controller = createSharedController()
  function relay(): void {
    const { reason, isGraceOver } = host.stop
    const isInGrace =
      reason instanceof ShutdownError && !isGraceOver && rollback.reason === undefined
    if (reason !== undefined && !isInGrace) controller.abort(reason)
  }
  for (const { signal } of [host.stop, rollback]) signal.addEventListener('abort', relay)
  relay()
  signals.set(workflow, controller.signal)
  return controller.signal
}
