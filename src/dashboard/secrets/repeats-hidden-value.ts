import { hideInJson } from './hide-in-json.ts'

// A shorter value occurs in many keys by chance, so it counts only as a whole word.
const MIN_SECRET_LENGTH = 4

// A string, with its colon if it is a property name, or a number.
const SCALAR = /"[^"\\]*(?:\\.[^"\\]*)*"(?:\s*:)?|-?\d[^\s"{}[\]:,]*/g

/** Whether a key or a message has a value that redaction took out of an input. `stored` and `shown` are JSON texts. */
export function repeatsHiddenValue(
  text: string,
  { stored, shown }: Readonly<Record<'stored' | 'shown', string>>,
): boolean {
  if (stored === shown) return false
  const isPartOfSecret =
    text.length >= MIN_SECRET_LENGTH && stored.includes(text) && !shown.includes(text)
  if (isPartOfSecret) return true
  const lower = text.toLowerCase()
  const words = lower.split(/[^\p{L}\p{N}]+/u)
  const isInText = (value: string): boolean =>
    value.length < MIN_SECRET_LENGTH ? words.includes(value) : lower.includes(value)
  const repeated = new Set(valuesOf(stored).filter(isInText))
  if (repeated.size === 0) return false
  return !repeated.isSubsetOf(new Set(valuesOf(shown).filter(isInText)))
}

/**
 * `repeatsHiddenValue` for the default `redact`, if the input is not shown. Only a string that is a part of `text`, or
 * contains it, can decide the result, so the others are not searched for secrets.
 */
export function repeatsSecret(text: string, stored: string): boolean {
  const lower = text.toLowerCase()
  // With a quote, the text may reach across several strings.
  const isRelevant = (token: string): boolean =>
    text.includes('"') || token.includes(text) || lower.includes(valueOf(token))
  return repeatsHiddenValue(text, { stored, shown: hideInJson(stored, isRelevant) })
}

/** The numbers and non-empty strings of JSON text. */
function valuesOf(json: string): readonly string[] {
  const tokens = json.match(SCALAR) ?? []
  return tokens.filter((token) => token !== '""' && !token.endsWith(':')).map(valueOf)
}

/** In lower case. */
function valueOf(token: string): string {
  if (!token.startsWith('"')) return token.toLowerCase()
  return (token.includes('\\') ? String(JSON.parse(token)) : token.slice(1, -1)).toLowerCase()
}
