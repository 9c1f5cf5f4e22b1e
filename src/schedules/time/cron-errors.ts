/**
 * Explains what is wrong with a cron pattern, quoting what the user typed. The messages of croner
 * cannot be used: it counts months from 0 and replaces names by numbers, so it may complain about a
 * 12 where the user wrote 13.
 */
interface Field {
  readonly name: string
  readonly allowed: string
}

const FIELDS: readonly Field[] = [
  { name: 'second', allowed: '0 to 59' },
  { name: 'minute', allowed: '0 to 59' },
  { name: 'hour', allowed: '0 to 23' },
  { name: 'day of the month', allowed: '1 to 31, L for the last, 15W for the working day nearest' },
  { name: 'month', allowed: '1 to 12, or JAN to DEC' },
  { name: 'weekday', allowed: '0 to 7, or SUN to SAT, FRI#2 for the second, FRIL for the last' },
]

/**
 * Finds the first part that cannot be parsed, and says what is allowed there. `canParse` checks a
 * whole pattern.
 */
export function describeCronError(
  fields: readonly string[],
  canParse: (pattern: string) => boolean,
): string | undefined {
  const skipped = FIELDS.length - fields.length
  for (const [index, { name, allowed }] of FIELDS.entries()) {
    const field = fields[index - skipped]
    if (field === undefined) continue
    const isValid = (part: string): boolean =>
      canParse(FIELDS.map((_each, other) => (other === index ? part : '*')).join(' '))
    if (isValid(field)) continue
    const part = field.split(',').find((each) => !isValid(each)) ?? field
    return `${JSON.stringify(part)} is not a valid ${name}: expected ${allowed}${syntaxHintFor(part)}`
  }
  return undefined
}

/** How to write a step or a range, if the part has one. */
function syntaxHintFor(part: string): string {
  if (part.includes('/')) return '; steps are written */5, 10/5 or 0-30/5'
  return /^\w{1,3}-\w{1,3}$/.test(part) ? '; a range must ascend, so write 22-23,0-2 for 22-2' : ''
}
