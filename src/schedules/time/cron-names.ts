/**
 * Names for common patterns, as in crontabs and in Kubernetes. The name is stored as it was typed.
 * `@every` is not one of them: it is an interval, and means the same as the option `every`.
 */
const NAMED: ReadonlyMap<string, string> = new Map([
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
  ['@monthly', '0 0 1 * *'],
  ['@weekly', '0 0 * * 0'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@hourly', '0 * * * *'],
])

/** The list of names, for error messages. */
export const CRON_NAMES: string = [...NAMED.keys(), '@every 5m'].join(', ')

/** The fields of a pattern. A name is replaced by its fields. */
export function fieldsOf(pattern: string): readonly string[] {
  const text = pattern.trim()
  return (NAMED.get(text.toLowerCase()) ?? text).split(/\s+/)
}

/** The text after `@every`; undefined if the pattern is another one. */
export function intervalIn(pattern: unknown): string | undefined {
  if (typeof pattern !== 'string') return undefined
  return /^\s*@every\b(.*)$/is.exec(pattern)?.[1]?.trim()
}
