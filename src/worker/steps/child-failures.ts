import { asRefusal } from '../../core/refusal.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import { documentOf } from '../../jobs/inspect/records.ts'
import { GiveUp } from '../settle/control-errors.ts'
import type { Outcome } from './recorder.ts'
import type { StepRow } from './step-statements.ts'
import type { CallCounts } from './workflow-run.ts'

// `callMany` and `gather` are recorded as completed, with their counts. Without `settled`, they throw if a child did not
// complete. The row's value marks such a call while it waits, and has the field `throws` if it threw (ADR 75).

/** The value of a waiting call without `settled`. Others have none. Inspection would show any other JSON as an error. */
export const THROWING_CALL = 'null'

export function hasThrown({ value }: StepRow): boolean {
  return documentOf<{ readonly throws?: true }>(value).throws === true
}

export function countsOf({ value }: Pick<StepRow, 'value'>): CallCounts {
  const { completed, dead, cancelled } = documentOf<CallCounts>(value)
  return { completed, dead, cancelled }
}

export function hasFailedChild(row: Pick<StepRow, 'value' | 'children'>): boolean {
  return countsOf(row).completed < (row.children ?? 0)
}

/** The outcome to record when the children have ended. `settled` is undefined if a `callMany` does not pass it. */
export async function outcomeOfChildren(
  { row, settled }: { readonly row: StepRow; readonly settled: boolean | undefined },
  arrived: Outcome,
): Promise<Outcome> {
  if (settled === true || !hasFailedChild({ ...row, ...arrived })) return arrived
  if (settled === false || row.value === THROWING_CALL)
    return { ...arrived, value: JSON.stringify({ ...countsOf(arrived), throws: true }) }
  // The handler may still read the counts, or may rely on the error. A wrong guess would end the job or skip its check.
  const rule =
    'a child did not complete, and this run.callMany() began under code that expected the counts instead of an error. Pass { settled: true } to get the counts, or { settled: false } to throw.'
  throw asRefusal('missing-settled', new InvalidOptionError('callMany', row.name, rule))
}

export function failedChildrenError(parent: string, row: StepRow): GiveUp {
  const { dead, cancelled } = countsOf(row)
  const name = describeValue(row.name)
  const lines = [
    `not all ${row.children} child jobs of ${name} have completed: ${dead} dead, ${cancelled} cancelled.`,
    `To see them, run mill.jobs.list({ parent: '${parent}', state: ['dead', 'cancelled'] }). To continue without them, pass { settled: true }.`,
    'A retry of this job repeats only those children, and none if its handler has continued after this error.',
    `A retry with { from: ${name} } repeats all children, even completed ones. First check that the handler has not undone their work.`,
  ]
  return new GiveUp(lines.join('\n'))
}
