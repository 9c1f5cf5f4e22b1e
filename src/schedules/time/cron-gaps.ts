import { cronPattern } from './cron.ts'
import { fieldsOf } from './cron-names.ts'

const DAY_MS = 86_400_000

// Every year has one of 14 calendars: it starts on one of seven weekdays, and is a common year or a leap year.
const COMMON_YEARS = [2025, 2026, 2027, 2029, 2030, 2033, 2034]
const LEAP_YEARS = [2024, 2028, 2032, 2036, 2040, 2044, 2048]

/**
 * Whether two wall times of a pattern from `checkCron` are ever less than `spanMs` apart. The result depends on neither the
 * present nor a time zone. `spanMs` is at most a day.
 */
export function matchesTwiceWithin(text: string, spanMs: number): boolean {
  const fields = fieldsOf(text)
  // A pattern has the same times on each day that it matches. This loop visits them on 1 January 1970.
  const times = cronPattern([...fields.slice(0, -3), '* * *'].join(' '))
  let time = times.after(-1_000)
  while (time !== null && time < DAY_MS) {
    const next = times.after(time)
    // 23:00 and 01:00 are close only if the pattern also matches the next day.
    if (next !== null && next - time < spanMs) return next < DAY_MS || hasConsecutiveDays(fields)
    time = next
  }
  return false
}

function hasConsecutiveDays(fields: readonly string[]): boolean {
  const days = cronPattern(['0 0', ...fields.slice(-3)].join(' '))
  return [...COMMON_YEARS, ...LEAP_YEARS].some((year) => {
    let day = days.after(Date.UTC(year, 0, 0))
    while (day !== null && day < Date.UTC(year + 1, 0, 1)) {
      const next = days.after(day)
      if (next === day + DAY_MS) return true
      day = next
    }
    return false
  })
}
