import { PayloadTooLargeError } from '../../errors.ts'

const limitErrors = new WeakSet<Error>()

/** Marks the error of a valid call that exceeds a limit. A handler that was tested with less data does not expect it. */
export function asLimitError(error: Error): Error {
  limitErrors.add(error)
  return error
}

export function isLimitError(error: unknown): error is Error {
  return error instanceof PayloadTooLargeError || (error instanceof Error && limitErrors.has(error))
}
