import { MillraceError } from '../../errors.ts'
import type { RunReport } from '../reports.ts'

/**
 * `drain()` cannot finish: the jobs never end, another session blocks its next action, a run was refused,
 * or a handler has failed after `run.transaction` completed its job.
 */
export class DrainError extends MillraceError {
  readonly code = 'DRAIN_FAILED'
  /** The runs up to the failure. */
  declare readonly runs: readonly RunReport[]

  constructor(message: string, runs: readonly RunReport[]) {
    super(message)
    // Not enumerable, or test runners would print a thousand runs.
    Object.defineProperty(this, 'runs', { value: runs })
  }
}
