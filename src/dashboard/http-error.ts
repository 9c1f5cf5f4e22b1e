import { isTimeout } from '../core/timeout-states.ts'
import { DatabaseError, MillraceError } from '../errors.ts'

/** An error response: its status, a machine-readable code, and a human-readable message. */
export class HttpError extends Error {
  readonly status: number
  readonly code: string

  constructor(status: number, code: string, message: string) {
    super(message)
    this.status = status
    this.code = code
  }
}

/** The state is not the one that the request names. `current` is what a repeated request would have to name. */
export class ConflictError extends HttpError {
  readonly current: object | undefined

  constructor(message: string, current?: object) {
    super(409, 'CONFLICT', message)
    this.current = current
  }
}

const STATUSES: ReadonlyMap<string, number> = new Map([
  ['INVALID_OPTION', 400],
  ['INVALID_NAME', 400],
  ['INVALID_INPUT', 400],
  ['UNKNOWN_JOB', 404],
  ['UNKNOWN_SCHEDULE', 404],
  ['EVENTS_TRIMMED', 404],
  ['PAYLOAD_TOO_LARGE', 413],
  ['CLOSED', 503],
  ['NOT_MIGRATED', 503],
])

/**
 * Maps an error to its response. Returns undefined for an unexpected error: its message may contain
 * anything, so it is only logged.
 */
export function toHttpError(error: unknown): HttpError | undefined {
  if (error instanceof HttpError) return error
  if (error instanceof DatabaseError) return fromDatabaseError(error)
  if (!(error instanceof MillraceError)) return undefined
  const status = STATUSES.get(error.code)
  if (status === undefined) return undefined
  return new HttpError(status, error.code, error.message)
}

function fromDatabaseError({ code, sqlstate }: DatabaseError): HttpError {
  const problem = isTimeout(sqlstate) ? 'took too long to respond' : 'is not responding'
  const message = `the database ${problem}. See the server log for details, or run millrace doctor.`
  return new HttpError(503, code, message)
}
