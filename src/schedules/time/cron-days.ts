import { fieldsOf } from './cron-names.ts'

// If the day and the weekday are both set, either may match. Implementations disagree on which fields count as set.

const EVERY_DAY = /^(?:(?:\*|1-31)(?:\/1)?|1\/1)$/
// cron-parser 4 needs Sunday as both 0 and 7, and adds the 0 to a range that ends with 7.
const EIGHT_WEEKDAYS = /^(?:(?:\*|[01]-7)(?:\/1)?|[01]\/1)$/

/** Whether crontab fires on fewer days. It requires both day fields to match if one starts with `*`. */
export function differsFromCrontab(pattern: string): boolean {
  const [day = '', , weekday = ''] = fieldsOf(pattern).slice(-3)
  if (weekday.startsWith('+') || [day, weekday].some((field) => /^[*?]$/.test(field))) return false
  const isEveryWeekday = EIGHT_WEEKDAYS.test(weekday) || /^(?:0-6|sun-sat)$/i.test(weekday)
  if (EVERY_DAY.test(day) && isEveryWeekday) return false
  return day.startsWith('*') || weekday.startsWith('*')
}

/** The pattern with the days that it has in crontab. */
export function withBothDays(pattern: string): string {
  const fields = fieldsOf(pattern)
  return fields.toSpliced(-1, 1, `+${fields.at(-1)}`).join(' ')
}

/** The pattern with the same days, written so that crontab agrees: a range takes the place of each leading `*`. */
export function withEitherDay(pattern: string): string {
  if (!differsFromCrontab(pattern)) return pattern
  const fields = fieldsOf(pattern)
  const [day = '', month, weekday = ''] = fields.slice(-3)
  const days = [day.replace(/^\*/, '1-31'), month, weekday.replace(/^\*/, '0-6')]
  return [...fields.slice(0, -3), ...days].join(' ')
}

/** Keeps the days that a pattern has in cron-parser 4, where a field that allows every value is not set. */
export function fromCronParser4(pattern: string): string {
  const fields = fieldsOf(pattern)
  const [day = '', , weekday = ''] = fields.slice(-3)
  if (fields.length < 5 || day === '*' || weekday === '*') return pattern
  if (EVERY_DAY.test(day)) return fields.toSpliced(-3, 1, '*').join(' ')
  return EIGHT_WEEKDAYS.test(weekday) ? fields.toSpliced(-1, 1, '*').join(' ') : pattern
}
