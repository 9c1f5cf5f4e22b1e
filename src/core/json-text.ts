import { recogniseInAllCopies } from './copies.ts'
import { parseExactly } from './rounded-integers.ts'

/**
 * JSON text that is stored exactly as written. Use it where parsing would change the document, as
 * with very large numbers, `1.0` or duplicate keys.
 *
 * Pass it instead of a job's input or an event's data. Handlers receive the parsed value, with a
 * `bigint` for each integer that a number would round. With the
 * `open` option `documents: 'text'`, records contain `JsonText` too.
 *
 * @example
 * ```ts
 * import { JsonText, defineJob, typed } from 'millrace'
 *
 * const anyJson = defineJob('import', { input: typed<unknown>() })
 * await mill.enqueue(anyJson, new JsonText('{"account":9007199254740993}'))
 * ```
 */
export class JsonText {
  /** The JSON text. */
  readonly text: string

  /** Wraps a string of JSON. */
  constructor(text: string) {
    this.text = text
  }

  /** Returns the parsed value. Throws `SyntaxError` if the text is not valid JSON. */
  toJSON(): unknown {
    return JSON.parse(this.text)
  }

  /** Returns the JSON text. */
  toString(): string {
    return this.text
  }
}

recogniseInAllCopies({ JsonText })

/** Whether records contain parsed values or `JsonText`. */
export type Documents = 'values' | 'text'

/** The value of an input for schemas, key functions and handlers. */
export function plainValue(input: unknown): unknown {
  return input instanceof JsonText ? parseExactly(input.text) : input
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
