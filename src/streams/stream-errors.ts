import { messageOf } from '../core/error-message.ts'
import { recogniseInAllCopies } from '../core/copies.ts'
import { InvalidInputError, MillraceError } from '../errors.ts'
import type { InputIssue } from '../errors.ts'

/**
 * The events with the offsets `from` to `to` were trimmed before they were read. Pass
 * `onTrimmed: 'skip'` to continue after them.
 */
export class EventsTrimmedError extends MillraceError {
  readonly code = 'EVENTS_TRIMMED'
  /** The name of the stream. */
  readonly stream: string
  /** The first missing offset. */
  readonly from: number
  /** The last missing offset. */
  readonly to: number

  constructor(stream: string, from: number, to: number) {
    super(
      `events ${from} to ${to} of stream ${JSON.stringify(stream)} were trimmed before they were read. Pass onTrimmed: 'skip' to continue at ${to + 1}, or trim later.`,
    )
    this.stream = stream
    this.from = from
    this.to = to
  }
}

/**
 * An event does not match the schema of the stream. It is not acknowledged. Change the schema, or pass
 * `onInvalid: 'skip'`.
 */
export class InvalidEventError extends MillraceError {
  readonly code = 'INVALID_EVENT'
  /** The name of the stream. */
  readonly stream: string
  /** The offset of the event. */
  readonly offset: number
  /** The validation issues. */
  readonly issues: readonly InputIssue[]

  /** Creates the error. `cause` is the error of the schema or of the JSON parser. */
  constructor(stream: string, offset: number, cause: unknown) {
    const issues = issuesOf(cause)
    const lines = issues.map(({ path, message }) => [...path.map(String), message].join(': '))
    super(
      `event ${offset} of stream ${JSON.stringify(stream)} does not match the schema: ${lines.join('; ')}. Change the schema, or pass onInvalid: 'skip'.`,
      { cause },
    )
    this.stream = stream
    this.offset = offset
    this.issues = issues
  }
}

recogniseInAllCopies({ EventsTrimmedError, InvalidEventError })

function issuesOf(cause: unknown): readonly InputIssue[] {
  if (cause instanceof InvalidInputError) return cause.issues
  return [{ message: messageOf(cause), path: [] }]
}
