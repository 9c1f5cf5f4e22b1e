import type { Runner } from '../../../database/connections/executor.ts'
import { isLeaseExpiry } from '../../lease/tracked-runs.ts'
import { afterInterruption } from '../../settle/interruptions.ts'
import { mayRepeat } from '../../settle/outages.ts'
import { afterThrow, isLastAttempt } from '../../settle/outcome.ts'
import type { JobUpdate } from '../../settle/settle-statements.ts'
import type { HandlerState } from './handler-state.ts'
import type { RunInternals } from './internals.ts'
import { hasReadSignal, warnIfAborted } from './run-mistakes.ts'

// A result is late if an expired lease has aborted a signal that the handler has read. It may be half
// of the work, so the worker discards it and the job runs again. If no run can follow, it counts (ADR 73).

/** Whether what the handler, or this step, returns or writes from now on is late. */
export function isLate(run: RunInternals, state: HandlerState, step?: string): boolean {
  return isLeaseExpiry(run.abortReason) && hasReadSignal(state, step)
}

/**
 * To be called for a late result. Rejects with the reason of the abort, unless no run can follow. The job
 * may expire or be cancelled during the outage, so this waits for its end. `runner`: the run's open transaction.
 */
export async function rejectIfRepeatable(run: RunInternals, runner?: Runner): Promise<void> {
  if (!mayRepeat(run) || (run.wasStalled === true && isLastAttempt(run))) return
  const wait = run.timeout?.startWait()
  try {
    run.isResultDiscarded ??= await run.services.mayRunAgain?.(run, runner)
  } finally {
    wait?.ended()
  }
  if (run.isResultDiscarded === true) run.stop.signal.throwIfAborted()
}

/** Rejects if this is a late result that the worker discards, and warns of one that counts. */
export async function checkResult(
  run: RunInternals,
  state: HandlerState,
  { step, runner }: { readonly step?: string; readonly runner?: Runner | undefined } = {},
): Promise<void> {
  if (!isLate(run, state, step)) return
  await rejectIfRepeatable(run, runner)
  warnIfAborted(run, state, step)
}

/** The worker puts the job back itself. Recovery would count a crash, which may be the job's last. */
export function afterDiscardedResult(run: RunInternals): JobUpdate {
  // A blocked event loop may do the same in every run.
  if (run.wasStalled === true) return afterThrow(run, run.abortReason)
  return afterInterruption(run, 'its lease expired', run.abortReason)
}
