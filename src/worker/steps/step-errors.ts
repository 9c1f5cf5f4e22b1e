import { recogniseInAllCopies } from '../../core/copies.ts'
import type { RecordedError } from '../../core/recorded-error.ts'
import { MillraceError, describeValue } from '../../errors.ts'
import { controlErrorOf, GiveUp } from '../settle/control-errors.ts'

const STEP_ADVICE =
  'If the handler does not catch this error, a retry of the job calls the step again. Check first whether a hook or anything else has compensated it.'

/** A workflow step has failed permanently. Every later run of the job gets the same error. */
export class StepFailedError extends MillraceError {
  readonly code = 'STEP_FAILED'
  /** The name of the step. */
  readonly step: string
  /** The error that the step threw, as it was recorded. */
  declare readonly cause: RecordedError
  /**
   * Whether an attempt timed out or its worker was lost. If so, the step may have taken effect, or
   * may still do so.
   */
  readonly inDoubt: boolean

  constructor(
    step: string,
    cause: RecordedError,
    options: { readonly inDoubt?: boolean | undefined } = {},
  ) {
    super(
      `the step ${describeValue(step)} has failed permanently: ${cause.message}\n${STEP_ADVICE}`,
      {
        cause: asError(cause),
      },
    )
    this.step = step
    this.inDoubt = options.inDoubt === true
  }
}

/** Replaces the last sentences of the message, for a failure that needs no compensation. */
export function withAdvice(error: StepFailedError, advice: string): StepFailedError {
  const message = error.message.slice(0, -STEP_ADVICE.length) + advice
  return Object.assign(error, { message, stack: error.stack?.replace(STEP_ADVICE, advice) })
}

/** A child that did not complete. */
export interface FailedChild {
  readonly id: string
  readonly state: 'dead' | 'cancelled'
  readonly error: RecordedError | null
}

/**
 * The child job of `run.call` is dead or was cancelled. Every later run of the parent gets the same
 * error.
 */
export class CallFailedError extends MillraceError {
  readonly code = 'CALL_FAILED'
  /** The kind of the child. */
  readonly kind: string
  /** The id of the child. */
  readonly id: string
  /** How the child ended. */
  readonly state: 'dead' | 'cancelled'
  /** The last error of the child. Undefined if it was cancelled or has expired. */
  declare readonly cause: RecordedError | undefined

  constructor(kind: string, { id, state, error }: FailedChild) {
    super(
      `the child job of kind "${kind}" is ${state}${error === null ? '' : `: ${error.message}`}\nSee job ${id}. If the handler does not catch this error, a retry of the parent retries the child. Check first whether a hook or anything else has compensated it.`,
      error === null ? {} : { cause: asError(error) },
    )
    this.kind = kind
    this.id = id
    this.state = state
  }
}

recogniseInAllCopies({ CallFailedError, StepFailedError })

// Loggers follow a cause only if it is an Error.
function asError(recorded: RecordedError): Error {
  return Object.assign(new Error(recorded.message), recorded)
}

const recordedFailures = new WeakMap<object, number>()
const MAX_CAUSES = 10

/** Marks an error that comes from the log, and so would be thrown again in every later run. */
export function asRecorded(error: Error, entry: number): Error {
  recordedFailures.set(error, entry)
  return error
}

/** Whether the error comes from the log: itself, one of its causes, or all errors of a `Promise.any`. */
export function isRecorded(error: unknown, depth = 0): boolean {
  try {
    if (!(error instanceof Error) || depth === MAX_CAUSES) return false
    if (recordedFailures.has(error) || isRecorded(error.cause, depth + 1)) return true
    if (!(error instanceof AggregateError) || error.errors.length === 0) return false
    return error.errors.every((each) => isRecorded(each, depth + 1))
  } catch {
    // A getter or a proxy threw, so it is not an error of Millrace.
    return false
  }
}

/** The entries of the steps whose failures the handler threw, also as causes. `GiveUp` says that it has dealt with them. */
export function failedStepsOf(error: unknown, depth = 0): readonly number[] {
  try {
    if (!(error instanceof Error) || depth === MAX_CAUSES) return []
    if (controlErrorOf(error) instanceof GiveUp) return []
    const entry = recordedFailures.get(error)
    if (entry !== undefined) return [entry]
    const causes: readonly unknown[] = error instanceof AggregateError ? error.errors : []
    return [error.cause, ...causes].flatMap((cause) => failedStepsOf(cause, depth + 1))
  } catch {
    // A getter or a proxy threw, so it is not an error of Millrace.
    return []
  }
}
