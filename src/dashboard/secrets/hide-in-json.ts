import { hideInText } from '../../core/secrets/hide-in-text.ts'
import { HIDDEN, isSecretName } from '../../core/secrets/secret-names.ts'

/**
 * Hides the values of properties with names like `password`, at any depth, and secrets inside other
 * strings. Works on the JSON text, so that large numbers, property order and duplicate properties are
 * preserved. `text` must be valid JSON.
 *
 * Only the strings that `isRelevant` accepts are searched for secrets. With it, the result must not be shown.
 */
export function hideInJson(text: string, isRelevant?: (token: string) => boolean): string {
  const isSecret = createNameCheck()
  const parts: string[] = []
  // The index up to which the text has been copied to `parts`.
  let copied = 0
  let at = 0
  const replace = (from: number, to: number, value: string): void => {
    parts.push(text.slice(copied, from), value)
    copied = to
  }
  while (at < text.length) {
    if (text[at] !== '"') {
      at += 1
      continue
    }
    const end = endOfString(text, at)
    const value = startOfPropertyValue(text, end)
    const paired = value === undefined ? startOfPairedSecret(text, at, end) : undefined
    if (paired !== undefined) {
      at = endOfValue(text, paired)
      replace(paired, at, `"${HIDDEN}"`)
    } else if (value === undefined) {
      const token = text.slice(at, end)
      const redacted = isRelevant?.(token) === false ? token : hideInString(token)
      if (redacted !== token) replace(at, end, redacted)
      at = end
    } else if (isSecret(text.slice(at, end), isCount(text, value))) {
      at = endOfValue(text, value)
      replace(value, at, `"${HIDDEN}"`)
    } else at = value
  }
  return copied === 0 ? text : `${parts.join('')}${text.slice(copied)}`
}

/** The items of an array repeat their property names, so each is checked once. */
function createNameCheck(): (token: string, isNumber: boolean) => boolean {
  const [ofNumbers, ofOthers] = [new Map<string, boolean>(), new Map<string, boolean>()]
  return (token, isNumber) => {
    const known = isNumber ? ofNumbers : ofOthers
    const isSecret = known.get(token) ?? isSecretName(nameOf(token), isNumber)
    known.set(token, isSecret)
    return isSecret
  }
}

// A number, or an object of numbers, such as the `inputTokenDetails` of a language model. Its names are
// limited to words, because a map may have tokens as its keys.
const COUNT =
  /\d|null|\{(?:\s*"(?:\w{0,40}[tT]okens|total|text|reasoning|noCache|cacheRead|cacheWrite)"\s*:\s*(?:\d+|null)\s*,?){0,50}\s*\}/y

function isCount(text: string, start: number): boolean {
  COUNT.lastIndex = start
  return COUNT.test(text)
}

// The second item of `["X-Api-Key", "…"]`. Only after a header: `["card", "sepa"]` is a list.
const HEADER = /^(?:x-[\w-]+|(?:proxy-)?authorization|(?:set-)?cookie|api-key)$/i
const NEXT_ITEM = /\s*,\s*(?=")/y
// The value of `{ "name": "password", "value": "…" }`.
const NEXT_VALUE = /\s*,\s*"value"\s*:\s*/iy
const MAX_NAME_LENGTH = 100

/** The index of a secret whose name is the string before it, and not that of its property. */
function startOfPairedSecret(text: string, start: number, end: number): number | undefined {
  if (end - start > MAX_NAME_LENGTH) return undefined
  const name = text.slice(start + 1, end - 1)
  const next = HEADER.test(name) ? [NEXT_VALUE, NEXT_ITEM] : [NEXT_VALUE]
  for (const pattern of next) {
    pattern.lastIndex = end
    if (!pattern.test(text) || !/^[\w.-]+$/.test(name)) continue
    const after = pattern.lastIndex
    if (!isSecretName(name, /\d/.test(text[after] ?? ''))) continue
    if (pattern === NEXT_VALUE) return after
    // In an object, the next string is a property name, as in `{ "header": "Cookie", "content": "…" }`.
    return startOfPropertyValue(text, endOfString(text, after)) ?? after
  }
  return undefined
}

/** Names can have escapes: `"p\u0061ssword"` is a password. */
function nameOf(token: string): string {
  const name: unknown = token.includes('\\') ? JSON.parse(token) : token.slice(1, -1)
  return String(name)
}

function hideInString(token: string): string {
  if (!token.includes('\\')) return `"${hideInText(token.slice(1, -1))}"`
  const value = String(JSON.parse(token))
  const redacted = hideInText(value)
  return redacted === value ? token : JSON.stringify(redacted)
}

/** The index after the closing quote of the string that starts at `start`. */
function endOfString(text: string, start: number): number {
  let at = start + 1
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at + 1
}

/** The index of the value, if the string that ends at `end` is a property name. */
function startOfPropertyValue(text: string, end: number): number | undefined {
  const colon = skipSpace(text, end)
  return text[colon] === ':' ? skipSpace(text, colon + 1) : undefined
}

function skipSpace(text: string, from: number): number {
  let at = from
  while (text[at] === ' ' || text[at] === '\n' || text[at] === '\r' || text[at] === '\t') at += 1
  return at
}

function endOfValue(text: string, start: number): number {
  let at = start
  let depth = 0
  do {
    const character = text[at]
    if (character === '"') at = endOfString(text, at)
    else {
      if (character === '{' || character === '[') depth += 1
      if (character === '}' || character === ']') depth -= 1
      at += 1
    }
    // A number or literal ends at the next delimiter.
  } while (at < text.length && (depth > 0 || !/[\s,}\]]/.test(text[at] ?? '')))
  return at
}
