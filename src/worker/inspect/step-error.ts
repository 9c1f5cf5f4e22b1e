import { recordError } from '../../core/recorded-error.ts'
import { documentOf } from '../../jobs/inspect/records.ts'
import type { AwaitedStepRow } from '../../jobs/inspect/wait/wait-statements.ts'
import type { StepErrorValue } from '../steps/attempts.ts'
import { CallFailedError, StepFailedError } from '../steps/step-errors.ts'

/** What `jobs.waitForStep` throws for a step that did not complete. */
export function stepError(name: string, row: AwaitedStepRow): Error {
  // The handler gets `WaitTimeoutError`. But that tells the caller to wait again, which would never succeed.
  if (row.outcome === 'timed-out')
    return new StepFailedError(name, recordError(new Error('no signal arrived before its timeout')))
  // The default name of a call is the kind of its child.
  if (row.type === 'call') return new CallFailedError(row.child_kind ?? name, documentOf(row.value))
  const { inDoubt, ...cause } = documentOf<StepErrorValue>(row.value)
  return new StepFailedError(name, cause, { inDoubt })
}
