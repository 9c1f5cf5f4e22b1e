const DAYS = [
  'Sunday',
  'Monday',
  'Tuesday',
  'Wednesday',
  'Thursday',
  'Friday',
  'Saturday',
  'Sunday',
]
const UNIT_NAMES: Readonly<Record<string, string>> = { d: 'day', w: 'week', mo: 'month' }
const NUMBER = /^\d{1,2}$/

/** Describes common cron patterns in English. Returns null for others, whose next times say more. */
export function cronText(cron: string): string | null {
  const [, count, unit = ''] = /^@every (\d+)(d|w|mo)$/.exec(cron) ?? []
  const name = UNIT_NAMES[unit]
  if (name !== undefined) return count === '1' ? `every ${name}` : `every ${count} ${name}s`
  const fields = cron.trim().split(/\s+/)
  if (fields.length !== 5) return null
  const [minute = '', hour = '', day = '', month = '', weekday = ''] = fields
  if (month !== '*') return null
  if (hour === '*' && day === '*' && weekday === '*') return withinHour(minute)
  if (!NUMBER.test(minute) || !NUMBER.test(hour)) return null
  const time = `at ${hour}:${minute.padStart(2, '0')}`
  if (day === '*' && weekday === '*') return `every day ${time}`
  if (day === '*' && weekday === '1-5') return `Monday to Friday ${time}`
  if (day === '*' && /^[0-7]$/.test(weekday)) return `every ${DAYS[Number(weekday)]} ${time}`
  return weekday === '*' && NUMBER.test(day) ? `on day ${day} of each month ${time}` : null
}

function withinHour(minute: string): string | null {
  if (minute === '*') return 'every minute'
  if (NUMBER.test(minute)) return `every hour at minute ${minute}`
  const [, step] = /^\*\/(\d{1,2})$/.exec(minute) ?? []
  // If the step does not divide 60, the last interval of each hour is shorter.
  return step !== undefined && 60 % Number(step) === 0 ? `every ${step} min` : null
}
