import type { Violation } from './check.ts'
import type { History } from './history.ts'
import { HELD_KEY, HELD_SLOT, SUPERSEDED_BY_INVALID } from './rules/invalid-inputs.ts'
import { SUPERSEDED_IN_FIRST_STEP, UNMERGED_BEHIND_INVALID } from './rules/keys.ts'
import { REPEATED_BY_OLD_CODE } from './rules/long-jobs.ts'

/** A known bug. Its rule states the right result, so delete the entry when you fix the bug. */
export interface ExpectedFailure {
  readonly reason: string
  /** A combination that always shows it in a simulated trial. */
  readonly example: string
  readonly rule: string
  /** The end of the message, which the rule uses for no other case. */
  readonly symptom: string
  appliesTo(trial: History['trial']): boolean
}

export const EXPECTED_FAILURES: readonly ExpectedFailure[] = [
  {
    reason: 'a rerun supersedes a workflow whose first step failed or was interrupted',
    example: 'event=error,hit=first,dedup=rerun,workflow=steps',
    rule: 'no-input-lost',
    symptom: SUPERSEDED_IN_FIRST_STEP,
    appliesTo: ({ steps }) => steps !== 'at-most-once',
  },
  {
    reason: "a job with an invalid input keeps its slot under counts: 'jobs'",
    example: 'input=invalid-ahead,limit=group-1,quota=counts-jobs',
    rule: 'invalid-input-waits',
    symptom: HELD_SLOT,
    appliesTo: ({ quota }) => quota === 'counts-jobs',
  },
  {
    reason: 'a job with an invalid input keeps its live key',
    example: 'input=invalid-ahead,dedup=merging-rerun',
    rule: 'invalid-input-waits',
    symptom: HELD_KEY,
    appliesTo: ({ dedup }) => ['live', 'rerun', 'merging-rerun'].includes(dedup),
  },
  {
    reason: 'a job with an invalid input supersedes a valid one',
    example: 'event=error,calls=after,input=invalid-behind,dedup=replace',
    rule: 'invalid-input-waits',
    symptom: SUPERSEDED_BY_INVALID,
    appliesTo: ({ dedup }) => ['replace', 'debounce', 'rerun'].includes(dedup),
  },
  {
    reason: 'behind a job with an invalid input, a merge function does not merge the valid calls',
    example: 'input=invalid-behind,dedup=merge,limit=queue-1',
    rule: 'duplicates-merge',
    symptom: UNMERGED_BEHIND_INVALID,
    appliesTo: ({ dedup }) => dedup === 'merge' || dedup === 'merging-rerun',
  },
  {
    reason: 'code without a patch starts an at-most-once step whose replacement has run',
    example: 'hit=first,workflow=sleep,steps=lacks-patch',
    rule: 'step-at-most-once',
    symptom: REPEATED_BY_OLD_CODE,
    appliesTo: ({ steps, change }) => steps === 'lacks-patch' || change !== 'none',
  },
]

export function expectedFailureOf(
  { trial }: History,
  { rule, message }: Violation,
): ExpectedFailure | undefined {
  return EXPECTED_FAILURES.find(
    (each) => each.rule === rule && message.endsWith(each.symptom) && each.appliesTo(trial),
  )
}
