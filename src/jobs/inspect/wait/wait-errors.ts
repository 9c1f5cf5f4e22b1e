import { recogniseInAllCopies } from '../../../core/copies.ts'
import { MillraceError, describeValue } from '../../../errors.ts'

/** How many steps the message names. */
export const MAX_SHOWN_STEPS = 20

/** The job ended before the step that `jobs.waitForStep()` was waiting for had an outcome. */
export class StepNotReachedError extends MillraceError {
  readonly code = 'STEP_NOT_REACHED'
  /** The id of the job. */
  readonly id: string
  /** The name of the step. */
  readonly step: string
  /** How the job ended. */
  readonly state: 'completed' | 'dead' | 'cancelled'

  constructor(
    step: string,
    job: {
      readonly id: string
      readonly state: 'completed' | 'dead' | 'cancelled'
      readonly steps: readonly string[]
    },
  ) {
    const { id, state, steps } = job
    const names = steps.map((name, index) => (index < MAX_SHOWN_STEPS ? describeValue(name) : '…'))
    const found = names.length === 0 ? 'It has no steps' : `Its steps are ${names.join(', ')}`
    super(
      `job ${id} is ${state}, and the step ${describeValue(step)} has no result. ${found}. Check the name, or see how the job ended with jobs.get().`,
    )
    this.id = id
    this.step = step
    this.state = state
  }
}

recogniseInAllCopies({ StepNotReachedError })
