export type Zone = 'utc' | 'local'

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']
const DAYS = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat']
const HALF_DAY_MS = 12 * 3_600_000
const WEEKDAY_RANGE_MS = 6 * 24 * 3_600_000

/** The shortest form of a time, relative to `now`: `14:27:59`, `Fri 14:27`, `18 Dec 14:27`, `18 Dec 2025`. */
export function shortTimeText(at: number, { now, zone }: { now: number; zone: Zone }): string {
  const time = toZonedDate(at, zone)
  const today = toZonedDate(now, zone)
  const iso = time.toISOString()
  const isToday = iso.slice(0, 10) === today.toISOString().slice(0, 10)
  if (isToday || Math.abs(at - now) < HALF_DAY_MS) return iso.slice(11, 19)
  if (Math.abs(at - now) < WEEKDAY_RANGE_MS) return `${DAYS[time.getUTCDay()]} ${iso.slice(11, 16)}`
  const day = dayText(at, zone)
  const isThisYear = time.getUTCFullYear() === today.getUTCFullYear()
  return isThisYear ? `${day} ${iso.slice(11, 16)}` : `${day} ${time.getUTCFullYear()}`
}

/** `2026-12-20 14:27:59.123 UTC`, or with the local UTC offset: `… +01:00`. */
export function fullTimeText(at: number, zone: Zone): string {
  const text = toZonedDate(at, zone).toISOString().replace('T', ' ').slice(0, -1)
  return `${text} ${zone === 'utc' ? 'UTC' : offsetText(at)}`
}

/** `Wed 6 Jan 02:30 Europe/Berlin`, with the year if it is another, and the seconds if there are any. */
export function zonedTimeText(
  at: number,
  { now, timezone }: { now: number; timezone: string },
): string {
  const format = zonedFormat(timezone)
  const partsOf = (time: number): Record<string, string> =>
    Object.fromEntries(
      (format ?? UTC_FORMAT).formatToParts(time).map(({ type, value }) => [type, value]),
    )
  const { weekday, day, month, year, hour, minute, second } = partsOf(at)
  const date = `${weekday} ${day} ${month}${year === partsOf(now)['year'] ? '' : ` ${year}`}`
  return `${date} ${hour}:${minute}${second === '00' ? '' : `:${second}`} ${format === null ? 'UTC' : timezone}`
}

const ZONED_FIELDS: Intl.DateTimeFormatOptions = {
  weekday: 'short',
  day: 'numeric',
  month: 'short',
  year: 'numeric',
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  hourCycle: 'h23',
}
const UTC_FORMAT = new Intl.DateTimeFormat('en-US', { ...ZONED_FIELDS, timeZone: 'UTC' })

/** Null if the browser does not know the zone, which may be newer than it. */
function zonedFormat(timeZone: string): Intl.DateTimeFormat | null {
  try {
    return new Intl.DateTimeFormat('en-US', { ...ZONED_FIELDS, timeZone })
  } catch {
    return null
  }
}

/** `18 Dec` */
export function dayText(at: number, zone: Zone): string {
  const time = toZonedDate(at, zone)
  return `${time.getUTCDate()} ${MONTHS[time.getUTCMonth()]}`
}

/** `14:27` */
export function minuteText(at: number, zone: Zone): string {
  return toZonedDate(at, zone).toISOString().slice(11, 16)
}

/** `14:27:59.123` */
export function exactTimeText(at: number, zone: Zone): string {
  return toZonedDate(at, zone).toISOString().slice(11, 23)
}

/** The value for an `<input type="datetime-local">`. */
export function dateTimeInputText(at: number, zone: Zone): string {
  return toZonedDate(at, zone).toISOString().slice(0, 19)
}

/** Parses the value of such an input; null if it is empty or invalid. */
export function parseDateTimeInput(text: string, zone: Zone): number | null {
  const at = Date.parse(zone === 'utc' && text !== '' ? `${text}Z` : text)
  return Number.isNaN(at) ? null : at
}

const INSTANT = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/g

/** Formats the ISO timestamps in a sentence from the server. */
export function formatTimestamps(text: string, timeContext: { now: number; zone: Zone }): string {
  return text.replaceAll(INSTANT, (instant) => {
    // A step name can match the pattern without being a valid timestamp.
    const at = Date.parse(instant)
    return Number.isNaN(at) ? instant : shortTimeText(at, timeContext)
  })
}

/** A date whose UTC fields show the time in `zone`. Out-of-range times are clamped. */
function toZonedDate(at: number, zone: Zone): Date {
  const clamped = Math.min(Math.max(at, -6e13), 2.5e14)
  const offset = zone === 'utc' ? 0 : new Date(clamped).getTimezoneOffset()
  return new Date(clamped - offset * 60_000)
}

const padTwo = (value: number): string => String(Math.floor(value)).padStart(2, '0')

function offsetText(at: number): string {
  const minutes = -new Date(at).getTimezoneOffset()
  const absMinutes = Math.abs(minutes)
  return `${minutes < 0 ? '−' : '+'}${padTwo(absMinutes / 60)}:${padTwo(absMinutes % 60)}`
}
