import { afterRefusal, isLastAttempt } from '../../settle/outcome.ts'
import type { HandlerState } from '../handler/handler-state.ts'
import type { HandlerEnd, RunInternals } from '../handler/internals.ts'
import { endAfterTransaction, ended } from './handler-end.ts'

/**
 * Any job of a batch may have caused a refusal. As a failure it halves the batch, until that job runs alone and is refused.
 * A job without another attempt is refused at once, because it would be dead.
 */
export function mayRetryAlone(run: RunInternals): boolean {
  return run.scope.sharesCall === true && !isLastAttempt(run)
}

/** Ends a refused run without waiting for its handler (ADR 77). Never rejects. */
export async function stopRefusedRun(
  run: RunInternals,
  state: HandlerState,
  error: Error,
): Promise<HandlerEnd> {
  const { workflow } = state
  if (workflow !== undefined) {
    run.scope.rejectCallingSection(error)
    await workflow.refuse(error)
    state.onAbandoned?.({ type: 'suspended', until: null, note: '' })
  }
  // A transaction whose commit was already running has completed the job.
  await run.settlement.end(() => error)
  // Such a handler gets the error, and may catch it and continue.
  if (workflow === undefined) run.stop.abort(error)
  await state.lastSave?.catch(() => undefined)
  return run.settlement.phase === 'settled'
    ? endAfterTransaction(run, error)
    : endOfRefusal(run, state, error)
}

export function endOfRefusal(run: RunInternals, state: HandlerState, error: Error): HandlerEnd {
  const { failures, crashes } = run.policy
  const { workflow } = state
  const isRepeatable =
    workflow === undefined ? Math.max(failures, crashes ?? 1) > 1 : !workflow.hasRefusedAtMostOnce
  return ended(afterRefusal(run, error, isRepeatable))
}
