const limitErrors = new WeakSet<Error>()

/**
 * Marks the error of a valid call that exceeds a limit. A handler that was tested with less data does not expect it,
 * so the job is dead if the handler catches it and returns.
 */
export function asLimitError(error: Error): Error {
  limitErrors.add(error)
  return error
}

export function isLimitError(error: unknown): error is Error {
  return error instanceof Error && limitErrors.has(error)
}
