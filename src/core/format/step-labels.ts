type StepType = 'step' | 'sleep' | 'signal' | 'call' | 'call-many'

/** How a message names each type of step, before the name of the step. */
export const STEP_LABELS: Readonly<Record<StepType, string>> = {
  step: 'the step',
  sleep: 'the sleep',
  signal: 'the signal',
  call: 'the child job',
  'call-many': 'the child jobs',
}
