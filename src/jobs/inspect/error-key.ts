import { InvalidOptionError } from '../../errors.ts'

/**
 * The key by which failures are grouped. Two errors are the same if their names and the first lines of their
 * messages are. Numbers, UUIDs and job ids count as equal: each is replaced by `#`.
 */
export interface ErrorKey {
  /**
   * The name of the error. `LeaseLostError`: the worker was lost, or could not renew the lease.
   * `Expired`: the job did not start in time.
   */
  readonly name: string
  /** The first line of the message, at most 200 characters. */
  readonly message: string
}

/**
 * The key of an error. All failures of a group have the same key.
 *
 * @example
 * errorKey({ name: 'HttpError', message: 'order 4711 was refused\n…' }) // order # was refused
 */
export function errorKey({ name, message }: ErrorKey): ErrorKey {
  if (name === LOST) return { name, message: LOST_MESSAGE }
  const [line = ''] = message.replace(/^[ \t\r\n]+/, '').split(/[\r\n]/, 1)
  const replaced = truncate(line, MAX_LINE_LENGTH).replaceAll(VARIABLE, '#').replaceAll(/#+/g, '#')
  return { name, message: truncate(replaced, MAX_KEY_LENGTH).replace(/[ \t]+$/, '') }
}

/** The same for an option. Throws `InvalidOptionError`. */
export function errorKeyOption(value: unknown): ErrorKey {
  if (typeof value === 'object' && value !== null && 'name' in value && 'message' in value) {
    const { name, message } = value
    if (isStorable(name) && isStorable(message)) return errorKey({ name, message })
  }
  throw new InvalidOptionError(
    'error',
    value,
    'pass the name and the message of an error, as strings',
  )
}

/**
 * The same in SQL, as a subquery with the columns `name` and `message`. `error` is the recorded
 * error; if there is none, `reason` says what happened. Without `offset 0` the server would parse the
 * error again for each use of a column.
 */
export const errorKeyOf = (error: string, reason: string): string => `
select
  e.name,
  case
    when e.name = '${LOST}' then '${LOST_MESSAGE}'
    else rtrim(left(regexp_replace(
      case
        when e.line ~ '${LONG_VARIABLE}' then regexp_replace(e.line, '${VARIABLE.source}', '#', 'g')
        else regexp_replace(e.line, '[0-9]+', '#', 'g')
      end, '#+', '#', 'g'), ${MAX_KEY_LENGTH}), E' \\t')
  end as message
from (
  select
    e.name,
    split_part(translate(left(ltrim(e.message, E' \\t\\r\\n'), ${MAX_LINE_LENGTH}), E'\\r', E'\\n'), E'\\n', 1) as line
  from (
    select
      coalesce(${error} ->> 'name', case ${reason} when 'lost' then '${LOST}' when 'expired' then 'Expired' else 'Error' end) as name,
      coalesce(${error} ->> 'message', case ${reason} when 'expired' then 'the job did not start in time' else 'nothing was recorded' end) as message
  ) e
  offset 0
) e`

const LOST = 'LeaseLostError'
const LOST_MESSAGE = 'the worker was lost, or could not renew the lease'

// Characters of the line that are read, and those of the key. More are read, since numbers become shorter.
const MAX_LINE_LENGTH = 1_000
const MAX_KEY_LENGTH = 200

// JavaScript and PostgreSQL understand this pattern in the same way. UUIDs, job ids, numbers.
const VARIABLE =
  /[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}|[0-7][0-9A-HJKMNP-TV-Z]{25}|[0-9]+/g

// Each UUID and job id has such a part. Most messages have none, and need only the simple pattern.
const LONG_VARIABLE = '[0-9A-Za-f-]{26}'

/** Truncates a string, counted in characters as PostgreSQL does. */
function truncate(text: string, length: number): string {
  return text.length <= length
    ? text
    : Array.from(text.slice(0, 2 * length))
        .slice(0, length)
        .join('')
}

function isStorable(value: unknown): value is string {
  return typeof value === 'string' && !value.includes('\u0000')
}
