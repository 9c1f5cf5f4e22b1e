import { EVENTS } from './events.ts'
import { has } from './history.ts'
import type { History, Rule } from './history.ts'
import { DECLARATION_RULES } from './rules/declarations.ts'
import { EFFECT_RULES } from './rules/effects.ts'
import { EXCLUSION_RULES } from './rules/exclusion.ts'
import { GATHER_RULES } from './rules/gather.ts'
import { INVALID_INPUT_RULES } from './rules/invalid-inputs.ts'
import { KEY_RULES } from './rules/keys.ts'
import { LONG_JOB_RULES } from './rules/long-jobs.ts'
import { OUTCOME_RULES } from './rules/outcomes.ts'
import { PROVIDER_RULES } from './rules/provider.ts'
import { REFUSAL_RULES } from './rules/refusals.ts'
import { SIDE_WORK_RULES } from './rules/side-work.ts'

export interface Violation {
  readonly rule: string
  readonly message: string
}

/**
 * The promises of the manual, by the names in its "checked by" comments. Rules compare
 * positions in the log. They use a duration only as a minimum, which a slow machine cannot violate.
 */
export const RULES: Readonly<Record<string, Rule>> = {
  ...OUTCOME_RULES,
  ...PROVIDER_RULES,
  ...EFFECT_RULES,
  ...GATHER_RULES,
  ...KEY_RULES,
  ...INVALID_INPUT_RULES,
  ...REFUSAL_RULES,
  ...EXCLUSION_RULES,
  ...DECLARATION_RULES,
  ...LONG_JOB_RULES,
  ...SIDE_WORK_RULES,
}

export function check(history: History): readonly Violation[] {
  return Object.entries(RULES).flatMap(([rule, violationsOf]) =>
    [...violationsOf(history)].map((message) => ({ rule, message })),
  )
}

/** Whether the planned events hit one job. Only then does the trial count as coverage. */
export function hasHappened(history: History): boolean {
  const { trial, runs } = history
  const hit = runs.find((run) => has(run, 'exposed'))
  const first = runs.find(({ job }) => job === hit?.job)
  if (hit === undefined || first === undefined) return false
  if (trial.refusal !== 'none' && !has(history, 'refused')) return false
  return (
    EVENTS[trial.firstRun].happened(first, history) && EVENTS[trial.event].happened(hit, history)
  )
}
