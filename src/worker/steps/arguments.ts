import { checkDuration, millisecondsOf } from '../../core/time/duration.ts'
import { checkInstant, isTime } from '../../core/time/instant.ts'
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

/** Returns a function from the start of a wait to its end. A time that has passed acts like a duration of 0. */
export function readTimeout(timeout: unknown): (startedAt: number) => number | null {
  if (timeout === undefined) return () => null
  if (isTime(timeout)) {
    const end = checkInstant('timeout', timeout)
    return (startedAt) => Math.max(startedAt, end)
  }
  const timeoutMs = checkWaitDuration('timeout', timeout)
  return (startedAt) => startedAt + timeoutMs
}

/** The length of a wait or pause is often computed, as in `dueAt - Date.now()`, so it may be negative or fractional. */
export function checkWaitDuration(option: string, value: unknown): number {
  const ms = millisecondsOf(value)
  const isRounded = typeof ms === 'number' && Number.isFinite(ms) && (ms < 0 || ms % 1 !== 0)
  return checkDuration(option, isRounded ? Math.max(0, Math.ceil(ms)) : value, { zero: true })
}
