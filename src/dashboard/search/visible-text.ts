import { hideInText } from '../secrets/hide-in-text.ts'
import { HIDDEN } from '../secrets/secret-names.ts'
import { JSON_TOKEN, MASK, parseExactly } from './json-tokens.ts'
import { isObject } from '../../core/objects.ts'

/** An object or array of the stored text that is being read. */
interface Level {
  /** Its redacted counterpart. */
  readonly shown: Readonly<Record<string, unknown>>
  /** The current index or name. Null before a name. */
  key: number | string | null
}

/**
 * The stored JSON text with a mask in place of everything that redaction changed. A search reads this text and not the
 * redacted one: `"pin":"h` would match the placeholder, and then pass the prefilter only if the secret begins with h.
 */
export function visibleText(stored: string, redacted: string): string {
  if (stored === redacted) return stored
  let level: Level = { shown: { 0: parseExactly(redacted) }, key: 0 }
  const outer: Level[] = []
  // Above 0 inside an object or array that is masked as a whole.
  let maskedDepth = 0

  function visible(token: string): string {
    const { shown, key } = level
    if (token === ':') return token
    if (token === ',') level.key = typeof key === 'number' ? key + 1 : null
    else if (isClosing(token)) level = outer.pop() ?? level
    else if (key === null) {
      level.key = String(JSON.parse(token))
      if (!Object.hasOwn(shown, level.key)) return MASK
    } else return visibleValue(token, Object.hasOwn(shown, key) ? shown[key] : undefined)
    return token
  }

  function visibleValue(token: string, shown: unknown): string {
    if (!isOpening(token)) return visibleScalar(token, shown)
    if (!isObject(shown) || Array.isArray(shown) !== (token === '[')) {
      maskedDepth = 1
      return MASK
    }
    outer.push(level)
    level = { shown, key: token === '[' ? 0 : null }
    return token
  }

  return stored.replaceAll(JSON_TOKEN, (match, token: string) => {
    if (maskedDepth === 0) return match.slice(0, -token.length) + visible(token)
    maskedDepth += Number(isOpening(token)) - Number(isClosing(token))
    return ''
  })
}

function visibleScalar(token: string, shown: unknown): string {
  const value = parseExactly(token)
  if (value === shown) return token
  // Only the default rules are known to keep the text around their placeholders.
  if (typeof value !== 'string' || shown === HIDDEN || shown !== hideInText(value)) return MASK
  const parts = shown.split(HIDDEN).map((part) => JSON.stringify(part).slice(1, -1))
  return `"${parts.join(MASK)}"`
}

function isOpening(token: string): boolean {
  return token === '{' || token === '['
}

function isClosing(token: string): boolean {
  return token === '}' || token === ']'
}
