import { UnencodableError } from '../core/json.ts'
import { isRefusal } from '../core/refusal.ts'
import {
  InvalidInputError,
  InvalidNameError,
  InvalidOptionError,
  PayloadTooLargeError,
} from '../errors.ts'

/**
 * Errors that would happen again in the next run: the carry cannot be stored as JSON, or the input
 * of a job to enqueue is invalid. They are thrown at the call, where the handler can catch them. If
 * it does not, the job is dead at once, and its work is not repeated.
 */
const finalErrors = new WeakSet<object>()

export function asFinal<E>(error: E): E {
  if (typeof error === 'object' && error !== null) finalErrors.add(error)
  return error
}

/** Whether a job is dead at once if its handler throws this. */
export function isFinal(error: unknown): boolean {
  return typeof error === 'object' && error !== null && finalErrors.has(error)
}

/**
 * The error of `run.enqueue`. It is final if the call itself is wrong. An error of the schema or of
 * the database may be transient, and after a refusal the job waits for corrected code.
 */
export function enqueueError(error: unknown): unknown {
  const isWrong =
    (error instanceof InvalidInputError &&
      (error.cause === undefined || error.cause instanceof UnencodableError)) ||
    error instanceof InvalidOptionError ||
    error instanceof InvalidNameError ||
    error instanceof PayloadTooLargeError
  return isWrong && !isRefusal(error) ? asFinal(error) : error
}
