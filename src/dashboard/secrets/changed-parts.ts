import { isObject } from '../../core/objects.ts'
import { JSON_TOKEN, parseExactly } from '../search/json-tokens.ts'

/** A name or a value in JSON text. */
interface ChangedPart {
  readonly start: number
  end: number
  /** The value that the other document has there. */
  readonly other: unknown
}

/** An object or array of the text that is being read. */
interface Level {
  /** Its counterpart in the other document. */
  readonly others: Readonly<Record<string, unknown>>
  /** The current index or name. Null before a name. */
  key: number | string | null
}

/** The parts of `text` that `otherText` does not have in the same place, in order. Both must be valid JSON. */
export function changedParts(text: string, otherText: string): readonly Readonly<ChangedPart>[] {
  if (text === otherText) return []
  const parts: ChangedPart[] = []
  let level: Level = { others: { 0: parseExactly(otherText) }, key: 0 }
  const outer: Level[] = []
  // Above 0 inside an object or array that has changed as a whole.
  let changedDepth = 0
  for (const { 0: match, 1: token = '', index } of text.matchAll(JSON_TOKEN)) {
    const end = index + match.length
    const start = end - token.length
    const { others, key } = level
    const last = parts.at(-1)
    if (changedDepth > 0 && last !== undefined) {
      changedDepth += Number(isOpening(token)) - Number(isClosing(token))
      last.end = end
    } else if (token === ':') continue
    else if (token === ',') level.key = typeof key === 'number' ? key + 1 : null
    else if (isClosing(token)) level = outer.pop() ?? level
    else if (key === null) {
      level.key = String(JSON.parse(token))
      if (!Object.hasOwn(others, level.key)) parts.push({ start, end, other: undefined })
    } else {
      const other = Object.hasOwn(others, key) ? others[key] : undefined
      if (isOpening(token) && isObject(other) && Array.isArray(other) === (token === '[')) {
        outer.push(level)
        level = { others: other, key: token === '[' ? 0 : null }
      } else if (isOpening(token) || parseExactly(token) !== other) {
        changedDepth = Number(isOpening(token))
        parts.push({ start, end, other })
      }
    }
  }
  return parts
}

function isOpening(token: string): boolean {
  return token === '{' || token === '['
}

function isClosing(token: string): boolean {
  return token === '}' || token === ']'
}
