import { recogniseInAllCopies } from './core/copies.ts'
import { mayHavePassword, withoutPassword } from './core/passwords.ts'

/**
 * The base class of the errors that Millrace throws. Each subclass has a stable `code`, and its
 * message explains how to fix the problem.
 */
export abstract class MillraceError extends Error {
  abstract readonly code: string

  constructor(message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = new.target.name
  }
}

/** A validation issue that a schema reports for one value. */
export interface InputIssue {
  readonly message: string
  readonly path: readonly PropertyKey[]
}

/**
 * The input does not match the schema of its kind, or cannot be stored as JSON. Nothing was
 * written.
 */
export class InvalidInputError extends MillraceError {
  readonly code = 'INVALID_INPUT'
  readonly kind: string
  /** The validation issues. */
  readonly issues: readonly InputIssue[]

  constructor(kind: string, issues: readonly InputIssue[], options?: ErrorOptions) {
    const lines = issues.map((issue) => `${pathText(issue.path)}${issue.message}`)
    super(
      `invalid input for "${kind}": ${lines.join('; ')}. Correct the input, or the schema of the kind.`,
      options,
    )
    this.kind = kind
    this.issues = issues
  }
}

/**
 * A name of a queue, kind or schema, or a deduplication key, is not valid. The message states the
 * rule.
 */
export class InvalidNameError extends MillraceError {
  readonly code = 'INVALID_NAME'
  /** What the name is for: `queue`, `kind` and so on. */
  readonly what: string
  readonly value: string

  constructor(what: string, value: string, rule: string) {
    super(`${describeValue(value)} cannot be ${/^[aeio]/.test(what) ? 'an' : 'a'} ${what}: ${rule}`)
    this.what = what
    this.value = value
    keepOutOfLogs(this, what)
  }
}

/**
 * The rule that an invalid option violates, as passed to `InvalidOptionError`. `cause` is the error
 * that was thrown while the value was parsed.
 */
export interface BrokenRule extends ErrorOptions {
  readonly text: string
}

/**
 * An option is unknown, or its value is not valid.
 */
export class InvalidOptionError extends MillraceError {
  readonly code = 'INVALID_OPTION'
  readonly option: string
  readonly value: unknown

  constructor(option: string, value: unknown, rule: string | BrokenRule) {
    const { text, ...options } = typeof rule === 'string' ? { text: rule } : rule
    super(`option "${option}" got ${describeValue(hidePassword(option, value))}: ${text}`, options)
    this.option = option
    this.value = value
    keepOutOfLogs(this, option)
  }
}

/**
 * A payload exceeds `maxPayload` or the limit for binary data, or a notification exceeds PostgreSQL's
 * limit. Nothing was written.
 */
export class PayloadTooLargeError extends MillraceError {
  readonly code = 'PAYLOAD_TOO_LARGE'
  /** The size of the payload, in bytes. */
  readonly bytes: number
  /** The maximum size, in bytes. */
  readonly limit: number

  // oxlint-disable-next-line eslint/max-params -- the first three are public
  constructor(
    what: string,
    bytes: number,
    limit: number,
    cure = 'Store it elsewhere and pass a reference; for jobs the limit is maxPayload in open().',
  ) {
    super(`${what} is ${bytes} bytes, the limit is ${limit}. ${cure}`)
    this.bytes = bytes
    this.limit = limit
  }
}

/** A job has completed, but its result could not be stored. Reading the result throws this error. */
export class ResultNotStoredError extends MillraceError {
  readonly code = 'RESULT_NOT_STORED'
  /** Why the result could not be stored, with the path of the value. */
  readonly reason: string

  constructor(
    subject: string,
    reason: string,
    cure = 'The job has completed. Correct what its handler returns.',
  ) {
    super(`the result of ${subject} is not stored: ${reason}. ${cure}`)
    this.reason = reason
  }
}

/** A problem with the tables, and the command that fixes it. */
export interface MigrationProblem {
  readonly what: string
  readonly command: string
}

/** The tables do not match what this release needs. Each problem has the command that fixes it. */
export class NotMigratedError extends MillraceError {
  readonly code = 'NOT_MIGRATED'
  /** The PostgreSQL schema of the tables. */
  readonly schema: string
  readonly problems: readonly MigrationProblem[]

  constructor(schema: string, problems: readonly MigrationProblem[], preface = '') {
    const lines = problems.map((problem) => `${problem.what}. Run: ${problem.command}`)
    super(preface + lines.join('; '))
    this.schema = schema
    this.problems = problems
  }
}

/** A migration failed and was not applied. It left the database unchanged. */
export class MigrationError extends MillraceError {
  readonly code = 'MIGRATION'
  readonly migration: string

  constructor(migration: string, why: string, options?: ErrorOptions) {
    super(`migration ${migration} was not applied: ${why}`, options)
    this.migration = migration
  }
}

/**
 * The run has lost its lease, so another worker may run the job. Stop the work; its result is not
 * recorded. For a stream consumer, `id` is the consumer's name and `run` is its token.
 */
export class LeaseLostError extends MillraceError {
  readonly code = 'LEASE_LOST'
  readonly id: string
  readonly run: number

  constructor(id: string, run: number, options?: ErrorOptions & { readonly text?: string }) {
    super(
      options?.text ??
        `run ${run} of job ${id} lost its lease; another run may be in progress. Stop its work: nothing it returns is recorded.`,
      options,
    )
    this.id = id
    this.run = run
  }
}

/** The run exceeded the job's `timeout`, or its default. This counts as a failure. */
export class RunTimeoutError extends MillraceError {
  readonly code = 'RUN_TIMEOUT'
  /** The id of the job. */
  readonly id: string
  readonly timeoutMs: number

  constructor(id: string, timeoutMs: number, isDefault: boolean = false) {
    const origin = isDefault
      ? ' That is the default for a job that blocks a key, a limit or a schedule, and sets no `timeout`.'
      : ''
    super(
      `job ${id} ran longer than its timeout of ${timeoutMs} ms.${origin} Find out what it waited for, such as a database lock or a slow service. Only if the work itself takes this long, allow more time or split it.`,
    )
    this.id = id
    this.timeoutMs = timeoutMs
  }
}

/**
 * The job was cancelled while it ran. Stop the work and rethrow this error, so that the job ends as
 * cancelled. If the handler returns instead, the job is completed.
 */
export class CancelledError extends MillraceError {
  readonly code = 'CANCELLED'
  /** The id of the job. */
  readonly id: string
  /** The `by` option passed to `cancel`. Null if there was none. */
  readonly by: string | null

  constructor(id: string, by: string | null) {
    super(
      `job ${id} was cancelled${by === null ? '' : ` by ${describeValue(by)}`} while it ran. Stop its work and throw: the job ends cancelled, unless the run returns.`,
    )
    this.id = id
    this.by = by
  }
}

/**
 * The worker is stopping. Rethrow this error from the handler to hand the job back without a
 * failure.
 */
export class ShutdownError extends MillraceError {
  readonly code = 'SHUTDOWN'

  constructor() {
    super('the worker is shutting down; rethrow this error to hand the job back without a failure')
  }
}

/** A kind has no handler where one is needed, or has more than one. */
export class UnknownKindError extends MillraceError {
  readonly code = 'UNKNOWN_KIND'
  readonly kind: string

  constructor(kind: string, why: string) {
    super(`kind "${kind}" ${why}`)
    this.kind = kind
  }
}

/** No job has this id. Its record may have been deleted according to its `keep` option. */
export class UnknownJobError extends MillraceError {
  readonly code = 'UNKNOWN_JOB'
  /** The id of the job. */
  readonly id: string

  constructor(id: string) {
    super(
      `there is no job ${describeValue(id)}; it may be uncommitted, removed by retention (\`keep\`), or of another kind or namespace`,
    )
    this.id = id
  }
}

/**
 * The `timeout` of `jobs.wait()`, `jobs.waitForStep()` or `run.waitFor()` expired before the job
 * ended, the step completed or the signal arrived.
 */
export class WaitTimeoutError extends MillraceError {
  readonly code = 'WAIT_TIMEOUT'
  /** The id of the job. */
  readonly id: string
  readonly timeoutMs: number

  constructor(id: string, timeoutMs: number, text?: string) {
    super(
      text ??
        `job ${id} had not ended after ${timeoutMs} ms, and was not stopped. Wait again, pass a longer \`timeout\`, or see why with jobs.get() and jobs.journal().`,
    )
    this.id = id
    this.timeoutMs = timeoutMs
  }
}

/** PostgreSQL reported an error or did not respond. */
export class DatabaseError extends MillraceError {
  readonly code = 'DATABASE'
  /** PostgreSQL's five-character error code. Null if the server did not respond. */
  readonly sqlstate: string | null
  /** The name of the statement. `millrace statements <name>` prints its text. */
  readonly statement: string | null
  /** Whether the same call may succeed later. */
  readonly retryable: boolean
  /**
   * Whether the connection was lost before the response, so that the statement may or may not have
   * taken effect.
   */
  readonly outcomeUnknown: boolean
  /** Whether the statement was never sent, because there was no connection. */
  readonly unsent: boolean

  constructor(message: string, facts: DatabaseErrorFacts, options?: ErrorOptions) {
    super(message, options)
    this.sqlstate = facts.sqlstate
    this.statement = facts.statement
    this.retryable = facts.retryable
    this.outcomeUnknown = facts.outcomeUnknown
    this.unsent = facts.unsent ?? facts.statement === null
  }
}

/** A failure that the server did not report, and that had no effect. */
export function clientError(
  message: string,
  options: Partial<DatabaseErrorFacts> & ErrorOptions = {},
): DatabaseError {
  const defaults = { sqlstate: null, statement: null, retryable: false, outcomeUnknown: false }
  return new DatabaseError(message, { ...defaults, ...options }, options)
}

/** The fields that the constructor of `DatabaseError` takes. */
export interface DatabaseErrorFacts {
  readonly sqlstate: string | null
  readonly statement: string | null
  readonly retryable: boolean
  readonly outcomeUnknown: boolean
  /** Whether the statement was never sent. Default: `true` if `statement` is null. */
  readonly unsent?: boolean | undefined
}

/** The client or the worker was closed before or during the call. */
export class ClosedError extends MillraceError {
  readonly code = 'CLOSED'

  constructor(what = 'this client') {
    const open = what === 'this fleet' ? 'call openFleet() again' : 'open() a new one'
    const fix = what === 'this worker' ? 'create a new one with mill.worker()' : open
    super(`${what} is closed; ${fix}`)
  }
}

recogniseInAllCopies({
  CancelledError,
  ClosedError,
  DatabaseError,
  InvalidInputError,
  InvalidNameError,
  InvalidOptionError,
  LeaseLostError,
  MigrationError,
  MillraceError,
  NotMigratedError,
  PayloadTooLargeError,
  ResultNotStoredError,
  RunTimeoutError,
  ShutdownError,
  UnknownJobError,
  UnknownKindError,
  WaitTimeoutError,
})

/** Formats a value for an error message, without passwords and truncated to 120 characters. */
export function describeValue(value: unknown): string {
  const text =
    typeof value === 'string'
      ? safeJson(value)
      : typeof value === 'object' && value !== null
        ? `${value.constructor?.name ?? 'object'} ${safeJson(value)}`
        : String(value)
  return text.length > 120 ? `${text.slice(0, 117)}...` : text
}

/** A connection string or a driver's configuration may be passed as any option by mistake. */
function hidePassword(name: string, value: unknown): unknown {
  if (typeof value !== 'string') return value
  if (/^pass$|password$/i.test(name)) return '***'
  return mayHavePassword(value) ? withoutPassword(value) : value
}

/** Loggers print the enumerable fields of an error. An object may have a password at any depth. */
function keepOutOfLogs(error: { readonly value: unknown }, name: string): void {
  const { value } = error
  const mayBeSecret =
    typeof value === 'object' && value !== null
      ? /\*\*\*|^\(not JSON/.test(safeJson(value))
      : typeof value === 'string' && hidePassword(name, value) !== value
  if (mayBeSecret) Object.defineProperty(error, 'value', { enumerable: false })
}

function safeJson(value: object | string): string {
  try {
    return JSON.stringify(value, hidePassword)
  } catch {
    return '(not JSON)'
  }
}

function pathText(path: readonly PropertyKey[]): string {
  return path.length === 0 ? '' : `${path.map(String).join('.')}: `
}
