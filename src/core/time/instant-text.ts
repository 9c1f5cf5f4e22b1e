/**
 * Times are sent to the database as ISO text. Every database library sends text in the same way, and
 * it means the same under any `DateStyle` and `TimeZone`.
 */

// The last time that `Date` can hold, in the year 275760. PostgreSQL reads that year, but not the
// plus sign before it.
const MAX_TIME_MS = 8.64e15
// PostgreSQL reads no ISO text for a year before 1. A time that early only ever means "long ago".
const MIN_TIME_MS = -62_135_596_800_000

/**
 * Writes milliseconds since the Unix epoch as text for `timestamptz`. Times out of range are
 * clamped.
 */
export function instantText(milliseconds: number): string {
  const clamped = Math.min(MAX_TIME_MS, Math.max(MIN_TIME_MS, Math.round(milliseconds)))
  const text = new Date(clamped).toISOString()
  return text.startsWith('+') ? text.slice(1) : text
}

/**
 * Converts a column of milliseconds to a Date. Infinity becomes the first or last time that `Date`
 * can hold.
 */
export function dateFrom(milliseconds: number): Date {
  return new Date(Math.min(MAX_TIME_MS, Math.max(-MAX_TIME_MS, milliseconds)))
}
