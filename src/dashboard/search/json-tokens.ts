/** Stands for a redacted part in JSON text. Valid JSON never has it, and a search may not. */
export const MASK = '\u0000'

/** The tokens of JSON text, with the whitespace before each. The first group is the token. */
export const JSON_TOKEN: RegExp = /\s*("[^"\\]*(?:\\.[^"\\]*)*"|[^\s"{}[\]:,]+|[{}[\]:,])/g

// Half of a surrogate pair, which a search may not have either.
const NUMBER_TAG = '\uD800'

/** A number as `parseExactly` returns it. */
export function exactNumber(token: string): string {
  return NUMBER_TAG + (/^-?\d+\.\d+$/.test(token) ? token.replace(/(?:\.|(?<!0))0+$/, '') : token)
}

/** The digits of an `exactNumber`; any other string as it is. */
export function withoutTag(value: string): string {
  return value.startsWith(NUMBER_TAG) ? value.slice(1) : value
}

/**
 * Parses valid JSON that may have masks. A number becomes a tagged string, because JavaScript would round an id with
 * many digits to that of another customer.
 */
export function parseExactly(json: string): unknown {
  return JSON.parse(json.replaceAll(JSON_TOKEN, (_match, token: string) => exactToken(token)))
}

function exactToken(token: string): string {
  if (/^[-\d]/.test(token)) return JSON.stringify(exactNumber(token))
  return (token === MASK ? `"${MASK}"` : token).replaceAll(MASK, String.raw`\u0000`)
}
