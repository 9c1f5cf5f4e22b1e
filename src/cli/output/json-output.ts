import { randomUUID } from 'node:crypto'
import { JsonText } from '../../index.ts'

/**
 * Writes a value as JSON, with stored JSON in it as its exact text: numbers would lose digits if they
 * were parsed and written again. Without an indent it is one line.
 */
export function jsonOf(value: unknown, indent?: number): string {
  const texts: string[] = []
  const made = JSON.stringify(
    value,
    function hold(this: Readonly<Record<string, unknown>>, key: string, each: unknown) {
      const held = this[key]
      if (!(held instanceof JsonText)) return each
      texts.push(indent === undefined ? onOneLine(held) : held.text.replaceAll(BREAK, '\n'))
      return PLACE
    },
    indent,
  )
  const [first = '', ...rest] = made.split(`"${PLACE}"`)
  return first + rest.map((each, index) => `${texts[index]}${each}`).join('')
}

/** Stored JSON on one line, for tables. */
export function documentText(document: unknown): string {
  return document instanceof JsonText ? onOneLine(document) : JSON.stringify(document)
}

function onOneLine({ text }: JsonText): string {
  return text.replaceAll(BREAK, ' ')
}

// Strings in JSON contain no raw line breaks, so these are all between values.
const BREAK = /\r\n?|\n/g

// A placeholder that no stored text can contain.
const PLACE = randomUUID()
