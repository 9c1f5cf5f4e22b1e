import { InvalidOptionError } from '../errors.ts'
import { storableText } from './text.ts'

const MAX_BYTES = 1_000

/**
 * Who made a change, or why: at most 1 000 bytes are recorded. Null if the caller passed none.
 * Throws `InvalidOptionError`.
 */
export function decisionText(option: 'by' | 'why', value: unknown): string | null {
  if (value === undefined) return null
  if (typeof value !== 'string') throw new InvalidOptionError(option, value, 'expected a string')
  return storableText(value, MAX_BYTES).text
}
