import { HIDDEN } from '../../core/secrets/secret-names.ts'
import { JSON_TOKEN } from './json-tokens.ts'

// A shorter value occurs in many keys by chance, so it counts only as a whole word.
const MIN_SECRET_LENGTH = 4

/**
 * A dedup key usually comes from the input. It is hidden if it has a value that redaction took out of the input.
 * `stored` and `redacted` are the JSON texts of the input, or of its start.
 */
export function visibleKey(key: string | null, stored: string, redacted: string): string | null {
  if (key === null || stored === redacted) return key
  const shown = new Set(valuesOf(redacted))
  const lower = key.toLowerCase()
  const words = lower.split(/[^\p{L}\p{N}]+/u)
  const isInKey = (value: string): boolean =>
    value.length < MIN_SECRET_LENGTH ? words.includes(value) : lower.includes(value)
  const hasSecret = valuesOf(stored).some((value) => !shown.has(value) && isInKey(value))
  const isPartOfSecret =
    key.length >= MIN_SECRET_LENGTH && stored.includes(key) && !redacted.includes(key)
  return hasSecret || isPartOfSecret ? HIDDEN : key
}

/** The strings and numbers of JSON text, in lower case. */
function valuesOf(json: string): readonly string[] {
  const tokens = Array.from(json.matchAll(JSON_TOKEN), ([, token = '']) => token)
  return tokens
    .filter((token, at) => /^(?:"[^"]|-?\d)/.test(token) && tokens[at + 1] !== ':')
    .map((token) => (token.startsWith('"') ? String(JSON.parse(token)) : token).toLowerCase())
}
