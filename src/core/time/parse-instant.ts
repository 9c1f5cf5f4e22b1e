import { InvalidOptionError } from '../../errors.ts'

// The offset is required: without it, the same text would mean another time on another machine.
// An abbreviation is not enough, because IST, for example, is used in three countries.
const INSTANT =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(?:Z| ?([+-])([01]\d|2[0-3])(?::?([0-5]\d)(?::([0-5]\d))?)?)$/

/**
 * Reads a time in ISO 8601, or as psql prints it: `2030-01-31 13:00:00.123456+01`. Digits after the
 * milliseconds are dropped. Throws `InvalidOptionError` unless the text names exactly one instant.
 * With `allowDate`, a date alone means midnight UTC.
 */
export function parseInstant(
  option: string,
  text: string,
  { allowDate = false }: { readonly allowDate?: boolean } = {},
): Date {
  const full = allowDate && /^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00Z` : text
  const [, day, time, sign, hours = 0, minutes = 0, seconds = 0] = INSTANT.exec(full.trim()) ?? []
  const wallTime = Date.parse(`${day}T${time}Z`)
  if (day === undefined || Number.isNaN(wallTime)) {
    const rule =
      'expected a time with a time zone, like 2030-01-31T12:00:00Z or 2030-01-31 13:00:00+01.'
    throw new InvalidOptionError(option, text, rule)
  }
  // `Date` reads February 31 as a day in March.
  if (!new Date(day).toISOString().startsWith(day)) {
    throw new InvalidOptionError(option, text, 'the month has no such day. Correct the date.')
  }
  const offsetMs = (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)) * 1_000
  return new Date(sign === '-' ? wallTime + offsetMs : wallTime - offsetMs)
}
