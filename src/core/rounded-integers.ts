// An integer arrives as a `bigint` if JavaScript would print its number with other digits. JSON that JavaScript wrote from
// numbers never has such an integer, so a number always comes back as a number, even 2 ** 60 or 1e21.

// A separator or sign, and 16 digits, since shorter integers are always exact.
// V8 skips through text faster with repeated classes than with `{16}`.
const LONG_INTEGER = new RegExp(`[\\t-!,:[-]${'\\d'.repeat(16)}`)
const STRING_OR_NUMBER = /"[^"]*"|-?\d[\d.e+-]*/gi
const NONE: readonly RegExpExecArray[] = []

/** Whether the token is an integer that a number would round. */
export function isRounded(token: string): boolean {
  const digits = /^-?(\d{16,})$/.exec(token)?.[1]
  if (digits === undefined) return false
  const scientific = Number(digits).toExponential()
  return scientific.replaceAll(/\.|e.*/g, '').padEnd(digits.length, '0') !== digits
}

/** The integers in JSON text that a number would round, with their positions. */
export function findRoundedIntegers(json: string): readonly RegExpExecArray[] {
  if (!LONG_INTEGER.test(json) && !/^\d{16}/.test(json)) return NONE
  const found: RegExpExecArray[] = []
  for (const match of json.replaceAll(/\\./g, '__').matchAll(STRING_OR_NUMBER))
    if (isRounded(match[0])) found.push(match)
  return found
}

/** Like `JSON.parse`, but returns a `bigint` for each such integer. */
export function parseExactly(json: string): unknown {
  // A reviver is slow, and few texts need one.
  if (findRoundedIntegers(json).length === 0) return JSON.parse(json)
  return JSON.parse(json, (_key, value: unknown, { source = '' }) =>
    isRounded(source) ? BigInt(source) : value,
  )
}

/** Explains a `bigint` in an error, for code that expected a number. */
export function bigintAdvice(integer: bigint): string {
  return `the integer ${String(integer).slice(0, 40)} is a bigint, because a number would round it. Accept a bigint, or pass it as a string, in SQL with id::text`
}
