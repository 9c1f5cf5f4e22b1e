import { recogniseInAllCopies } from './copies.ts'

/**
 * JSON text that is stored exactly as written. A JavaScript value would change some of it: numbers
 * with many digits, `1.0`, duplicate keys. Pass it in place of an input or of the data of an event.
 * Handlers get the parsed value. With `open({ documents: 'text' })`, records contain it too.
 *
 * @example
 * await mill.enqueue(anything, new JsonText('{"account":9007199254740993}'))
 */
export class JsonText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  /** The parsed value. Throws `SyntaxError`. */
  toJSON(): unknown {
    return JSON.parse(this.text)
  }

  toString(): string {
    return this.text
  }
}

recogniseInAllCopies({ JsonText })

/** Whether records contain parsed values or `JsonText`. */
export type Documents = 'values' | 'text'

/** The value of an input for schemas, key functions and handlers. */
export function plainValue(input: unknown): unknown {
  return input instanceof JsonText ? input.toJSON() : input
}

/** How deeply arrays and objects are nested. `text` must be valid JSON. */
export function depthOf(text: string): number {
  let depth = 0
  let maxDepth = 0
  let isString = false
  for (let at = 0; at < text.length; at += 1) {
    const character = text[at]
    if (character === '"') isString = !isString
    else if (isString) at += character === '\\' ? 1 : 0
    else if (character === '[' || character === '{') maxDepth = Math.max(maxDepth, (depth += 1))
    else if (character === ']' || character === '}') depth -= 1
  }
  return maxDepth
}
