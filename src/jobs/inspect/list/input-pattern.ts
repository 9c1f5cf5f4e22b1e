import { JsonText } from '../../../core/json-text.ts'
import { InvalidOptionError, describeValue } from '../../../errors.ts'

/** A pattern for the `input` filter: any part of an input, at any depth. */
export type InputPattern<T> = unknown extends T
  ? NonNullable<unknown>
  : T extends Date
    ? Date | string
    : T extends readonly (infer Item)[]
      ? readonly InputPattern<Item>[]
      : T extends object
        ? {
            readonly [Key in keyof T]?:
              | InputPattern<T[Key]>
              | (unknown extends T[Key] ? null : never)
          }
        : T

const MAX_DEPTH = 100
const TOO_WIDE = 'so the filter would match more jobs than intended. Pass the value to search for.'

/** The JSON of the filter `input`. Throws `InvalidOptionError`. */
export function inputPatternText(pattern: unknown): string {
  function reject(path: string, problem: string): never {
    throw new InvalidOptionError('input', pattern, `${path} ${problem}`)
  }

  function check(value: unknown, path: string, depth: number): void {
    if (depth > MAX_DEPTH)
      reject('it', `is circular, or nested more than ${MAX_DEPTH} levels deep.`)
    if (value === undefined) reject(path, `is undefined, ${TOO_WIDE}`)
    if (typeof value === 'string') return checkText(value, path)
    if (value === null || typeof value === 'boolean' || Number.isFinite(value)) return
    if (typeof value !== 'object') reject(path, `is ${describeValue(value)}, which is not JSON.`)
    if ('toJSON' in value && typeof value.toJSON === 'function') {
      return check(parsed(value.toJSON.bind(value), path), path, depth + 1)
    }
    const entries = Array.isArray(value) ? [...value.entries()] : Object.entries(value)
    if (entries.length === 0) reject(path, `is empty, ${TOO_WIDE}`)
    for (const [key, member] of entries) {
      checkText(String(key), path)
      check(member, typeof key === 'number' ? `${path}[${key}]` : `${path}.${key}`, depth + 1)
    }
  }

  function parsed(toJSON: () => unknown, path: string): unknown {
    try {
      return toJSON() ?? Number.NaN
    } catch {
      return reject(path, 'is not valid JSON.')
    }
  }

  function checkText(text: string, path: string): void {
    if (text.isWellFormed() && !text.includes('\u0000')) return
    reject(
      path,
      'has U+0000 or half of a surrogate pair, which PostgreSQL cannot compare. Use the filter text.',
    )
  }

  if (pattern === null) reject('it', `is null, ${TOO_WIDE}`)
  check(pattern, 'input', 0)
  return pattern instanceof JsonText ? pattern.text : JSON.stringify(pattern)
}
