import { afterRefusal } from '../../settle/outcome.ts'
import type { HandlerState } from '../handler/handler-state.ts'
import type { HandlerEnd, RunInternals } from '../handler/internals.ts'
import { ended, SETTLED } from './handler-end.ts'

/** Ends a refused run without its handler, as a suspension does (ADR 77). Never rejects. */
export async function stopRefusedRun(
  run: RunInternals,
  state: HandlerState,
  error: Error,
): Promise<HandlerEnd> {
  const { workflow } = state
  run.scope.rejectCallingSection(error)
  if (workflow === undefined) {
    run.scope.end()
    run.scope.abandon()
  } else await workflow.refuse(error)
  // A transaction whose commit was already running has completed the job.
  const isSettled = await run.settlement.end(() => error)
  state.onAbandoned?.({ type: 'suspended', until: null, note: '' })
  await state.lastSave?.catch(() => undefined)
  return isSettled === true ? SETTLED : endOfRefusal(run, state, error)
}

export function endOfRefusal(run: RunInternals, state: HandlerState, error: Error): HandlerEnd {
  const { failures, crashes } = run.policy
  const isRepeatable = state.workflow !== undefined || Math.max(failures, crashes ?? 1) > 1
  return ended(afterRefusal(run, error, isRepeatable))
}
