import {
  firstLine,
  firstLineSql,
  ID,
  NUMBER,
  startSql,
  withoutVariables,
  withoutVariablesSql,
} from '../../../core/message-rules.ts'
import { isWithoutMessage } from '../../../core/contracts/without-message.ts'
import type { RecordedError } from '../../../core/recorded-error.ts'
import { InvalidOptionError } from '../../../errors.ts'
import { causeOf } from './error-cause.ts'

/**
 * The key by which failures are grouped. Two errors have the same key if their name, status, code
 * and the first line of their message are equal. In the message, `#`, `<id>`, `<email>`, `<ip>` and
 * `<path>` replace the parts that vary. An HTTP status is kept.
 */
export interface ErrorKey {
  /**
   * The name of the error. It is `LeaseLostError` if the worker was lost or could not renew the
   * lease, and `Expired` if the job did not start in time.
   */
  readonly name: string
  /** The first line of the message, truncated after about 200 characters. */
  readonly message: string
  /** The HTTP status of the error. In a filter, null selects errors without one. */
  readonly status?: number | null | undefined
  /** The code of the error, or else of its first cause that has one. In a filter, null selects errors without one. */
  readonly code?: string | null | undefined
  /**
   * Set in the keys that `errorKey` and `jobs.failures` return. As a filter, such a key selects
   * exactly its group. Without it, `#` also matches a status, and a missing `status` or `code`
   * matches any value.
   */
  readonly exact?: boolean | undefined
  /**
   * Compares the cause of a `StepFailedError` or `CallFailedError` instead of that error, so the
   * filter also selects workflows. `jobs.failures` sets it for groups with such failures.
   */
  readonly byCause?: boolean | undefined
}

type KeyedError = ErrorKey & Pick<RecordedError, 'causes'>

/**
 * Returns the key by which an error is grouped with similar ones. Use it as the `error` of a filter
 * to select that group.
 *
 * @example
 * ```ts
 * import { errorKey } from 'millrace'
 *
 * const error = errorKey({ name: 'HttpError', message: 'order 4711 was rejected' })
 * console.log(error.message) // order # was rejected
 * await mill.jobs.retry({ state: 'dead', error })
 * ```
 */
export function errorKey(error: ErrorKey): ErrorKey {
  const { name, message, status, exact, byCause } = error
  if (name === LOST) return exactKey({ name, message: LOST_MESSAGE, byCause })
  return exactKey({
    name,
    message: exact === true ? message : withoutVariables(message),
    status,
    code: codeOf(error),
    byCause,
  })
}

/** A key from parts that are already normalized. */
export function exactKey({ name, message, status, code, byCause }: ErrorKey): ErrorKey {
  return {
    name,
    message,
    ...(typeof status === 'number' && { status }),
    ...(typeof code === 'string' && code !== '' && { code }),
    exact: true,
    ...(byCause === true && { byCause }),
  }
}

function codeOf({ code, causes }: KeyedError): ErrorKey['code'] {
  return code ?? causes?.find((cause) => cause.code !== undefined)?.code ?? code
}

/** The filter `error` as parameters. A field that is null does not restrict. */
export type ErrorParams = {
  readonly error_name: string | null
  /** Empty: errors without one. */
  readonly error_status: string | null
  readonly error_code: string | null
  /** A job matches if the message of its key matches this pattern. */
  readonly error_pattern: string | null
  /** It also matches if the first line of its message matches this pattern. */
  readonly error_line: string | null
  readonly error_by_cause: boolean | null
}

const ANY_ERROR: ErrorParams = {
  error_name: null,
  error_status: null,
  error_code: null,
  error_pattern: null,
  error_line: null,
  error_by_cause: null,
}

/** Throws `InvalidOptionError`. */
export function errorParams(filter: ErrorKey | undefined): ErrorParams {
  if (filter === undefined) return ANY_ERROR
  checkError(filter)
  const { name, message, status, exact = false, byCause = false } = filter
  const named = { ...ANY_ERROR, error_name: name, error_by_cause: byCause }
  // Lost runs are one group, whatever they recorded.
  if (name === LOST) return { ...named, error_pattern: '' }
  const code = codeOf(filter)
  const fields = {
    ...named,
    error_status: status === undefined && !exact ? null : String(status ?? ''),
    error_code: code === undefined && !exact ? null : (code ?? ''),
  }
  if (isWithoutMessage(filter)) return { ...fields, error_pattern: '', error_line: '' }
  const line = firstLine(message)
  if (exact) return { ...fields, error_pattern: keyPattern(line, `(?:#|${ID})`) }
  // A filter is either copied from a group, or written from a message. Only the former stands for other ids and addresses.
  return {
    ...fields,
    error_pattern: keyPattern(line, KEY_MARKER.test(line) ? `(?:#|${ID}|[0-9]{3})` : '#'),
    error_line: linePattern(line),
  }
}

// Shows that a filter may be copied from a group: a status, a placeholder, or the joined lines of JSON.
const KEY_MARKER = /\d|<(?:id|email|ip|path)>|^[[{] /

function keyPattern(message: string, variable: string): string {
  return `^${message.replaceAll(ID, '#').split('#').map(escapeText).join(variable)}$`
}

/** Matches the line with any other numbers, except for its status. */
function linePattern(line: string): string {
  const statuses = new Set(withoutVariables(line).match(/\d+/g))
  const parts = line.trimEnd().split(new RegExp(`(${NUMBER})`))
  const patterns = parts.map((part, index) =>
    index % 2 === 0 || statuses.has(part) ? escapeText(part) : NUMBER,
  )
  return String.raw`^${patterns.join('')}\s*$`
}

function escapeText(text: string): string {
  return text.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)
}

function checkError(value: unknown): void {
  const { name, message, status, code, exact, byCause, causes }: Record<string, unknown> =
    Object(value)
  const reject = (rule: string): never => {
    throw new InvalidOptionError('error', value, rule)
  }
  if (!isStorable(name) || !isStorable(message)) {
    reject('pass the name and the message of an error, as strings')
  }
  if (!Number.isInteger(status ?? 0)) reject('its status must be an integer, such as 503, or null')
  if (!isStorable(code ?? '')) reject('its code must be a string, such as ECONNRESET, or null')
  if (typeof (exact ?? false) !== 'boolean') reject('its field exact must be true or false')
  if (typeof (byCause ?? false) !== 'boolean') reject('its field byCause must be true or false')
  const list = causes ?? []
  if (!Array.isArray(list) || !list.every(isCause))
    reject('its causes must be those of a recorded error')
}

function isCause(value: unknown): boolean {
  return (
    typeof value === 'object' && value !== null && (!('code' in value) || isStorable(value.code))
  )
}

function isStorable(value: unknown): value is string {
  return typeof value === 'string' && !value.includes('\u0000')
}

const LOST = 'LeaseLostError'
const LOST_MESSAGE = 'the worker was lost, or could not renew the lease'

/**
 * The fields of a key as a subquery: `name`, `status`, `code`, and the `message` as it was recorded. Status and code may be
 * empty. If there is no `error`, `reason` says what happened.
 */
export const errorFieldsOf = (error: string, reason: string): string => `
  select
    coalesce(x.name, case ${reason} when 'lost' then '${LOST}' when 'expired' then 'Expired' else 'Error' end) as name,
    case
      when x.name = '${LOST}' or (x.name is null and ${reason} = 'lost') then '${LOST_MESSAGE}'
      else coalesce(x.message, case ${reason} when 'expired' then 'the job did not start in time' else 'nothing was recorded' end)
    end as message,
    case when x.name = '${LOST}' then '' else coalesce(x.status, '') end as status,
    case
      when x.name = '${LOST}' then ''
      else coalesce(x.code, jsonb_path_query_first(x.causes, '$[*].code') #>> '{}', '')
    end as code
  from json_to_record(case json_typeof(${error}) when 'object' then ${error} else '{}' end)
    as x(name text, message text, status text, code text, causes jsonb)`

/** Keys are of one group if this and their other columns are equal. */
export const groupedMessage = (message: string): string => `replace(${message}, '${ID}', '#')`

/** Whether a job matches `ErrorParams`. Only dead jobs have an error, and a filter by error selects only these. */
export const errorMatches = (job: string): string => `(
      $error_name::text is null
      or (
        select case
          when e.name <> $error_name::text or e.status <> $error_status::text or e.code <> $error_code::text then false
          when ${firstLineSql(startSql('e.message'))} ~ $error_line::text then true
          else ${withoutVariablesSql('e.message')} ~ $error_pattern::text
        end
        from millrace.finished f
        cross join lateral (select case when $error_by_cause::boolean then ${causeOf('f.job_id', 'f.error')} end as cause offset 0) c
        cross join lateral (${errorFieldsOf('coalesce(c.cause, f.error)', 'f.reason')}) e
        where f.job_id = ${job}
        limit 1
      )
    )`
