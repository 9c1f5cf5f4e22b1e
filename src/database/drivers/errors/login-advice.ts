import { ENCODE_PASSWORD, withoutPassword } from '../../../core/passwords.ts'
import type { DatabaseError } from '../../../errors.ts'
import { hasMisplacedPassword, hasPassword as urlHasPassword } from '../connection-url.ts'
import { textProperty } from '../property.ts'

/** The configuration of a connection that could not be opened. */
export interface LoginContext {
  /** Undefined if the application has passed its parts, or postgres.js has parsed it. */
  readonly url?: string | undefined
  /** From any source, such as PGPASSWORD. */
  readonly hasPassword: boolean
  /** The user, if it may come from a URL without a password. After a typo it contains the password. */
  readonly loneUser?: string | undefined
  readonly timeoutMs: number
  /** The setting that determines `timeoutMs`, for messages. */
  readonly timeoutSetting: string
}

/** The two parts of an error's message, which `doctor` shows separately. */
export interface ConnectionProblem {
  readonly message: string
  readonly fix: string
}

const EXPAND_VARIABLE =
  'The URL seems to contain a $VARIABLE that was not expanded, as in a .env file. Write its value instead.'

// A password may contain a $, so without braces the name must be a whole part of the URL.
const VARIABLE = /\$\{\w[^}]*\}|[:/@=]\$[a-z_]\w*(?=[@:/?&]|$)/i

/** Leaves out the driver's message, which may quote the password. */
export function malformedUrlProblem(
  error: unknown,
  { url }: LoginContext,
): ConnectionProblem | undefined {
  if (url === undefined) return undefined
  const code = textProperty(error, 'code') ?? 'no error code'
  const isInvalid = code === 'ERR_INVALID_URL' || textProperty(error, 'name') === 'URIError'
  if (!isInvalid && !hasMisplacedPassword(url)) return undefined
  const cutOff = url.includes('@') ? '' : ' In a .env file, an unquoted # cuts it off.'
  return {
    message: `connecting to the database failed (${code}), and the URL ${withoutPassword(url)} seems to be malformed.${cutOff}`,
    fix: VARIABLE.test(url) ? EXPAND_VARIABLE : ENCODE_PASSWORD,
  }
}

// The server truncates a name to 63 bytes, so only its start is certain to be quoted.
const MIN_QUOTED_LENGTH = 15

/** Replaces an error of the server or a pooler that quotes `loneUser`. */
export function withoutLoneUser(error: unknown, { loneUser = '' }: LoginContext): unknown {
  const message = textProperty(error, 'message') ?? ''
  const code = textProperty(error, 'code')
  // With other codes the role exists, or the server has not looked it up. Poolers use the last two.
  if (loneUser === '' || !/^(?:28...|08P01|XX000)$/.test(code ?? '')) return error
  let hidden = message
  const shortest = Math.min(loneUser.length, MIN_QUOTED_LENGTH)
  for (let length = loneUser.length; length >= shortest; length -= 1) {
    const name = RegExp.escape(loneUser.slice(0, length))
    hidden = hidden.replaceAll(new RegExp(`(?<!\\w)${name}(?!\\w)`, 'g'), '***')
  }
  if (hidden === message) return error
  const text = `${hidden}. The user is hidden, because it contains the password if the colon of user:password is missing`
  return Object.assign(new Error(text), { code, severity: textProperty(error, 'severity') })
}

export function variableProblem(
  error: DatabaseError,
  { url = '' }: LoginContext,
): ConnectionProblem | undefined {
  // The password is a possible cause only if it was rejected.
  const suspect = isPasswordRejected(error) || !urlHasPassword(url) ? url : withoutPassword(url)
  return VARIABLE.test(suspect) ? { message: error.message, fix: EXPAND_VARIABLE } : undefined
}

export const INVALID_PASSWORD = '28P01'

// node-postgres fails before it responds to the server, and PgBouncer uses another SQLSTATE.
export function isPasswordRejected({ sqlstate, message }: DatabaseError): boolean {
  return (
    sqlstate === INVALID_PASSWORD ||
    /client password must be|(?:password|SASL) authentication failed/.test(message)
  )
}

export function missingPasswordProblem(
  error: DatabaseError,
  { hasPassword }: LoginContext,
): ConnectionProblem | undefined {
  if (hasPassword || !isPasswordRejected(error)) return undefined
  return {
    message: 'connecting to the database failed: the server requires a password, and none is set.',
    fix: "Add it to the URL (postgres://user:password@host/database), or set PGPASSWORD or the driver's password option.",
  }
}

export function timeoutMessage(
  error: unknown,
  { timeoutMs, timeoutSetting }: LoginContext,
): string | undefined {
  const isTimeout =
    textProperty(error, 'message') === 'timeout expired' ||
    textProperty(error, 'code') === 'CONNECT_TIMEOUT'
  if (!isTimeout) return undefined
  return `connecting to the database failed: timeout expired after ${timeoutMs / 1_000} s. Check that the server is reachable. If the database was paused and needs longer to resume, raise ${timeoutSetting}.`
}
