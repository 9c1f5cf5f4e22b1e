import { asRefusal } from '../../core/refusal.ts'
import { InvalidOptionError } from '../../errors.ts'
import { differsFromCrontab, withBothDays, withEitherDay } from './cron-days.ts'
import { fieldsOf } from './cron-names.ts'

// Patterns and zones that mean something else in other systems. Only a registration refuses them, so a stored
// schedule keeps its times.

/** Throws `InvalidOptionError` with a pattern for each meaning. */
export function refuseAmbiguousCron(pattern: string, canParse: (text: string) => boolean): void {
  const fields = fieldsOf(pattern)
  const own = unambiguousCron(pattern)
  const refuse = (text: string): never => {
    throw asRefusal('ambiguous-cron', new InvalidOptionError('cron', pattern, text))
  }
  if (fields.some(hasStrayQuestionMark)) {
    const isOfAws = fields.length === 6 && (fields[2] === '?' || fields[4] === '?')
    const aws = ` Six fields start with the second, but in AWS they end with the year. For the times of AWS, write '${fromAws(fields)}'.`
    const any = ` To let "?" match every value, write '${own}'.`
    refuse(
      `"?" is only for the day or the weekday.${isOfAws ? aws : ''}${canParse(own) ? any : ''}`,
    )
  }
  if (hasQuartzWeekday(fields) && canParse(pattern)) {
    const weekday = fields.at(-1) ?? ''
    const named = fields.toSpliced(-1, 1, fromQuartzWeekday(weekday)).join(' ')
    // Quartz has no weekday 0.
    const quartz = weekday.includes('0') ? '' : ` For the days of Quartz, write '${named}'.`
    refuse(
      `beside "?", a weekday must be a name, because 1 is Sunday in Quartz but Monday in Spring.${quartz} To count Monday as 1, write '${own}'.`,
    )
  }
  if (differsFromCrontab(pattern) && canParse(pattern)) {
    refuse(
      `it can mean that both the day and the weekday match, or that either does. For both, as in crontab, write '${withBothDays(pattern)}'. For either, write '${own}'.`,
    )
  }
}

/** A pattern with the same times that a registration accepts. */
export function unambiguousCron(pattern: string): string {
  const fields = fieldsOf(pattern)
  const isOfQuartz = hasQuartzWeekday(fields)
  if (!isOfQuartz && !fields.some(hasStrayQuestionMark)) return withEitherDay(pattern)
  const replaced = fields.map((field, index) =>
    isOfQuartz || hasStrayQuestionMark(field, index, fields) ? field.replaceAll('?', '*') : field,
  )
  return withEitherDay(replaced.join(' '))
}

function hasStrayQuestionMark(
  field: string,
  index: number,
  { length }: readonly string[],
): boolean {
  return field.includes('?') && index !== length - 3 && index !== length - 1
}

const WEEKDAYS = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT']

// A number after # or / is no weekday.
const WEEKDAY_NUMBER = /(?<![#/\d])\d+/g

function hasQuartzWeekday(fields: readonly string[]): boolean {
  return fields.at(-3) === '?' && fields.at(-1)?.match(WEEKDAY_NUMBER) !== null
}

// Quartz and AWS count Sunday as 1, and a lone L is their last weekday.
function fromQuartzWeekday(field: string): string {
  return field
    .replace(/^L$/i, '7')
    .replace(WEEKDAY_NUMBER, (number) => WEEKDAYS[Number(number) - 1] ?? number)
    .replace(/^([a-z]{3})\//i, '$1-SAT/')
}

function fromAws(fields: readonly string[]): string {
  return [...fields.slice(0, 4), fromQuartzWeekday(fields[4] ?? '')].join(' ').replaceAll('?', '*')
}

/** Returns the zone. Throws `InvalidOptionError` for an abbreviation that often means another zone. */
export function refuseAmbiguousZone(zone: string): string {
  const [own, other] = ABBREVIATIONS.get(zone.toUpperCase()) ?? []
  if (own === undefined) return zone
  const cause = /^[EM]ST$/i.test(zone)
    ? 'it has no daylight saving time'
    : 'it is no IANA name, and systems disagree on such abbreviations'
  const text = `${cause}. Write ${other === undefined ? '' : `'${other}' if you mean that zone, or `}'${own}', which is what JavaScript takes it for.`
  throw asRefusal('ambiguous-timezone', new InvalidOptionError('timezone', zone, text))
}

/** A name of the same zone that a registration accepts. */
export function unambiguousZone(zone: string): string {
  return ABBREVIATIONS.get(zone.toUpperCase())?.[0] ?? zone
}

// `Intl` accepts these names from Java, and `EST` and `MST` from IANA.
// Each has the zone that `Intl` takes it for, and any other common meaning.
const ABBREVIATIONS: ReadonlyMap<string, readonly [own: string, other?: string]> = new Map([
  ['ACT', ['Australia/Darwin', 'America/Rio_Branco']],
  ['AET', ['Australia/Sydney']],
  ['AGT', ['America/Argentina/Buenos_Aires']],
  ['ART', ['Africa/Cairo', 'America/Argentina/Buenos_Aires']],
  ['AST', ['America/Anchorage', 'America/Halifax']],
  ['BET', ['America/Sao_Paulo']],
  ['BST', ['Asia/Dhaka', 'Europe/London']],
  ['CAT', ['Africa/Maputo']],
  ['CNT', ['America/St_Johns']],
  ['CST', ['America/Chicago', 'Asia/Shanghai']],
  ['CTT', ['Asia/Shanghai']],
  ['EAT', ['Africa/Nairobi']],
  ['ECT', ['Europe/Paris', 'America/Guayaquil']],
  ['EST', ['America/Panama', 'America/New_York']],
  ['IET', ['America/Indiana/Indianapolis']],
  ['IST', ['Asia/Kolkata', 'Asia/Jerusalem']],
  ['JST', ['Asia/Tokyo']],
  ['MIT', ['Pacific/Apia']],
  ['MST', ['America/Phoenix', 'America/Denver']],
  ['NET', ['Asia/Yerevan']],
  ['NST', ['Pacific/Auckland', 'America/St_Johns']],
  ['PLT', ['Asia/Karachi']],
  ['PNT', ['America/Phoenix']],
  ['PRT', ['America/Puerto_Rico']],
  ['PST', ['America/Los_Angeles']],
  ['SST', ['Pacific/Guadalcanal', 'Pacific/Pago_Pago']],
  ['VST', ['Asia/Ho_Chi_Minh']],
])
