import { checkDuration, millisecondsOf } from '../../core/time/duration.ts'
import { InvalidOptionError } from '../../errors.ts'

/** Returns the error instead of throwing it, for `StepCall.invalid`. */
export function tryRead<T>(read: () => T): { value?: T; invalid?: InvalidOptionError } {
  try {
    return { value: read() }
  } catch (error) {
    if (error instanceof InvalidOptionError) return { invalid: error }
    throw error
  }
}

/** The length of a wait is often computed, as in `dueAt - Date.now()`, so it may be negative or fractional. */
export function checkWaitDuration(option: string, value: unknown): number {
  const ms = millisecondsOf(value)
  const isRounded = typeof ms === 'number' && Number.isFinite(ms) && (ms < 0 || ms % 1 !== 0)
  return checkDuration(option, isRounded ? Math.max(0, Math.ceil(ms)) : value, { zero: true })
}
