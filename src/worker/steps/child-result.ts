import { asRefusal } from '../../core/refusal.ts'
import { unstoredReason } from '../../core/unstored-result.ts'
import { ResultNotStoredError, describeValue } from '../../errors.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { documentOf } from '../../jobs/inspect/records.ts'
import type { WorkflowHost } from './workflow-host.ts'

/**
 * Decodes the result of a child, or its copy for `run.gather`. If it is not stored, the run is refused: a failure or a `catch`
 * would compensate work that has succeeded, and only a person can tell whether the child may run again.
 */
export function childResultOf<T>(host: WorkflowHost, name: string, text: string | null): T {
  const reason = unstoredReason(text)
  if (reason === undefined) return documentOf(text)
  const cure = `The child has completed. If this job does not need its result, remove the option result from the child's kind. Otherwise correct the child's handler. ${repeatChildrenAdvice(name)}`
  const error = new ResultNotStoredError(`a child of ${describeValue(name)}`, reason, cure)
  void host.refuse(asRefusal('unstorable-value', error))
  throw error
}

export function repeatChildrenAdvice(name: string): string {
  return `To run the children again, give the call a new name, which also repeats it in other jobs in progress. Or, unless this job has a whenCancelled hook, cancel it and retry it with { from: ${describeValue(name)} }.`
}

/** Whether the result is not stored, and the kind no longer declares one. The parent then continues without it. */
export function isResultDropped(kind: JobKind, text: string | null): boolean {
  return !definitionOf(kind).keepsResult && unstoredReason(text) !== undefined
}
