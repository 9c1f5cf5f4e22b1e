import { DatabaseError } from '../../../errors.ts'
import { textProperty } from '../property.ts'
import { type TlsContext, tlsAdvice } from './tls-advice.ts'
import { translateError } from './translate-error.ts'

/** The two parts of a TLS error's message, which `doctor` shows separately. */
export interface TlsProblem {
  readonly message: string
  readonly fix: string
}

// Kept beside the error, so that its public shape is that of every DatabaseError.
const problems = new WeakMap<DatabaseError, TlsProblem>()

export function tlsProblemOf(error: DatabaseError): TlsProblem | undefined {
  return problems.get(error)
}

/**
 * Translates the error of a connection attempt. A TLS failure gets its cause and the settings that
 * fix it. Only the user applies them: there is no second attempt with weaker settings.
 */
export function connectionError(error: unknown, context: TlsContext): DatabaseError {
  const translated = translateError(error, CONNECTING)
  const advice = tlsAdvice(error, context)
  if (advice === undefined) return translated
  // `reason` is OpenSSL's message without its source location.
  const text = textProperty(error, 'reason') ?? textProperty(error, 'message') ?? 'TLS error'
  const sqlstate = translated.sqlstate === null ? '' : ` (SQLSTATE ${translated.sqlstate})`
  const message = `connecting to the database failed: ${text.replace(/[.:\s]+$/, '')}${sqlstate}. ${advice.cause}`
  return withProblem(translated, { message, fix: advice.fix })
}

/**
 * The error when no host accepted a connection. The last host decides whether to retry. It must not
 * hide a TLS failure of an earlier one, which may be the primary.
 */
export function lastHostError(failures: readonly unknown[]): DatabaseError {
  const last = translateError(failures.at(-1), CONNECTING)
  const problem = failures
    .map((failure) => (failure instanceof DatabaseError ? problems.get(failure) : undefined))
    .find((each) => each !== undefined)
  if (problem === undefined || problems.has(last)) return last
  const message = `${last.message} On another host, ${problem.message}`
  return withProblem(last, { ...problem, message })
}

const CONNECTING = { statement: null, mayHaveApplied: false } as const

function withProblem(original: DatabaseError, problem: TlsProblem): DatabaseError {
  const { cause } = original
  const error = new DatabaseError(`${problem.message} ${problem.fix}`, original, { cause })
  problems.set(error, problem)
  return error
}
