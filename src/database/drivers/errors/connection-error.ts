import { DatabaseError } from '../../../errors.ts'
import { textProperty } from '../property.ts'
import {
  INVALID_PASSWORD,
  malformedUrlProblem,
  missingPasswordProblem,
  timeoutMessage,
  variableProblem,
  withoutLoneUser,
} from './login-advice.ts'
import type { ConnectionProblem, LoginContext } from './login-advice.ts'
import { type TlsContext, tlsAdvice } from './tls-advice.ts'
import { translateError } from './translate-error.ts'

// Kept beside the error, so that its public shape is that of every DatabaseError.
const problems = new WeakMap<DatabaseError, ConnectionProblem>()

export function connectionProblemOf(error: DatabaseError): ConnectionProblem | undefined {
  return problems.get(error)
}

/**
 * Translates the error of a connection attempt, and adds its cause and the settings that fix it.
 * Only the user applies them: there is no second attempt with weaker TLS settings.
 */
export function connectionError(
  thrown: unknown,
  context: TlsContext & LoginContext,
): DatabaseError {
  const error = withoutLoneUser(thrown, context)
  const translated = translateError(error, CONNECTING)
  const malformed = malformedUrlProblem(error, context)
  // Without the cause, which may quote the password.
  if (malformed !== undefined) return withProblem(new DatabaseError('', translated), malformed)
  const missing = missingPasswordProblem(translated, context)
  if (missing !== undefined) return withProblem(asRejectedLogin(translated), missing)
  const problem = tlsProblem(error, translated, context) ?? variableProblem(translated, context)
  if (problem !== undefined) return withProblem(translated, problem)
  const timeout = timeoutMessage(error, context)
  if (timeout === undefined) return translated
  return new DatabaseError(timeout, translated, { cause: translated.cause })
}

function asRejectedLogin({ message, sqlstate, cause }: DatabaseError): DatabaseError {
  const facts = { statement: null, retryable: false, outcomeUnknown: false, unsent: true }
  return new DatabaseError(message, { ...facts, sqlstate: sqlstate ?? INVALID_PASSWORD }, { cause })
}

function tlsProblem(
  error: unknown,
  translated: DatabaseError,
  context: TlsContext,
): ConnectionProblem | undefined {
  const advice = tlsAdvice(error, context)
  if (advice === undefined) return undefined
  // `reason` is OpenSSL's message without its source location.
  const text = textProperty(error, 'reason') ?? textProperty(error, 'message') ?? 'TLS error'
  const sqlstate = translated.sqlstate === null ? '' : ` (SQLSTATE ${translated.sqlstate})`
  const message = `connecting to the database failed: ${text.replace(/[.:\s]+$/, '')}${sqlstate}. ${advice.cause}`
  return { message, fix: advice.fix }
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

function withProblem(original: DatabaseError, problem: ConnectionProblem): DatabaseError {
  const { cause } = original
  const error = new DatabaseError(`${problem.message} ${problem.fix}`, original, { cause })
  problems.set(error, problem)
  return error
}
