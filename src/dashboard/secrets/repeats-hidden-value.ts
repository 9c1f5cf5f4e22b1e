import { JSON_TOKEN } from '../search/json-tokens.ts'

// A shorter value occurs in many keys by chance, so it counts only as a whole word.
const MIN_SECRET_LENGTH = 4

/** Whether a key or a message has a value that redaction took out of an input. `stored` and `shown` are JSON texts. */
export function repeatsHiddenValue(
  text: string,
  { stored, shown }: Readonly<Record<'stored' | 'shown', string>>,
): boolean {
  if (stored === shown) return false
  const visible = new Set(valuesOf(shown))
  const lower = text.toLowerCase()
  const words = lower.split(/[^\p{L}\p{N}]+/u)
  const isInText = (value: string): boolean =>
    value.length < MIN_SECRET_LENGTH ? words.includes(value) : lower.includes(value)
  const hasSecret = valuesOf(stored).some((value) => !visible.has(value) && isInText(value))
  const isPartOfSecret =
    text.length >= MIN_SECRET_LENGTH && stored.includes(text) && !shown.includes(text)
  return hasSecret || isPartOfSecret
}

/** The strings and numbers of JSON text, in lower case. */
function valuesOf(json: string): readonly string[] {
  const tokens = Array.from(json.matchAll(JSON_TOKEN), ([, token = '']) => token)
  return tokens
    .filter((token, at) => /^(?:"[^"]|-?\d)/.test(token) && tokens[at + 1] !== ':')
    .map((token) => (token.startsWith('"') ? String(JSON.parse(token)) : token).toLowerCase())
}
