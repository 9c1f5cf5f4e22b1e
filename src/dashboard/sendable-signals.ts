import type { StepResponse } from './api-types/jobs.ts'

/** The names that open steps wait for. A masked name is left out, because it would be stored as a real one. */
export function sendableSignals(steps: readonly StepResponse[]): readonly string[] {
  const open = steps.filter((step) => step.outcome === 'waiting' && step.hasHiddenSignals !== true)
  return [...new Set(open.flatMap(({ signal, signals }) => signals ?? signal ?? []))]
}
