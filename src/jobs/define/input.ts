import { isDeepStrictEqual } from 'node:util'
import { decodeJson } from '../../core/json.ts'
import { plainValue } from '../../core/json-text.ts'
import { encodeOrThrow, isJsonOf, validate } from '../../core/schema.ts'
import { validatePassed } from '../../core/validate-passed.ts'
import { byteLength, fits } from '../../core/text.ts'
import type { Warn } from '../../core/warn.ts'
import { InvalidInputError, PayloadTooLargeError } from '../../errors.ts'
import type { Definition } from './definition.ts'

// The input is stored as the caller passed it, with its defaults. The worker parses it again, with the schema of its own
// release, before it calls the handler. No input (undefined) is stored as JSON null.

type Target = Pick<Definition, 'name'> & Partial<Pick<Definition, 'input'>>

interface InputContext {
  readonly maxPayload: number
  readonly warn?: Warn | undefined
}

/** The text to store. Throws `PayloadTooLargeError`, or `InvalidInputError` with the path of the bad value. */
export function encodeInput(definition: Target, input: unknown, context: InputContext): string {
  const { maxPayload: maxBytes, warn } = context
  const report = warn && { warn, part: 'the input', name: definition.name }
  const text = encodeOrThrow(definition, input, report)
  if (fits(text, maxBytes)) return text
  throw new PayloadTooLargeError(`the input of "${definition.name}"`, byteLength(text), maxBytes)
}

/** Returns the text of `withDefaults`. Throws `PayloadTooLargeError`. */
export function checkFilled({ name }: Target, text: string, { maxPayload }: InputContext): string {
  if (fits(text, maxPayload)) return text
  throw new PayloadTooLargeError(
    `the input of "${name}" with its defaults`,
    byteLength(text),
    maxPayload,
  )
}

/**
 * What the schema returns for an input: a promise only if the schema is asynchronous. Throws, or
 * rejects with, `InvalidInputError`.
 */
export function parseInput({ name, input: schema }: Definition, input: unknown): unknown {
  if (schema !== null) return validate(schema, name, input)
  if (input === undefined) return undefined
  const message = 'this kind takes no input. Pass none, or declare an input in defineJob()'
  throw new InvalidInputError(name, [{ message, path: [] }])
}

/** Like `parseInput`, for what a caller has passed, and the text of `encodeInput` for it. */
export function parsePassed(definition: Definition, input: unknown, payload: string): unknown {
  const isConverted = input !== undefined && isJsonOf(definition.input)
  if (isConverted || definition.input === null)
    return parseInput(definition, isConverted ? decodeJson(payload) : plainValue(input))
  return validatePassed(definition.input, definition.name, { value: input, text: payload })
}

/** Like `inputFrom`, for the stored text. Also throws `SyntaxError`. */
export function readInput(definition: Definition, payload: string): unknown {
  return inputFrom(definition, decodeJson(payload))
}

/**
 * What the handler gets for a stored input, or a promise of it, as from `parseInput`. Stored null
 * means "no input" if the schema accepts that, else null.
 */
export function inputFrom(definition: Definition, stored: unknown): unknown {
  // Other queues store {} for no input, and an import that does not know the kind has to keep it.
  if (definition.input === null && (stored === null || isDeepStrictEqual(stored, {})))
    return undefined
  if (stored !== null) return parseInput(definition, stored)
  return firstOf(
    () => parseInput(definition, undefined),
    () => parseInput(definition, null),
  )
}

/** The carry to store. Throws `InvalidInputError` with the path of the bad value. */
export function encodeCarry({ name }: Definition, carry: unknown, warn?: Warn): string {
  return encodeOrThrow({ name }, carry, warn && { warn, part: 'the carry', name })
}

/** The value of `first`, or of `second` if `first` fails. A promise only if one of them returns one. */
function firstOf(first: () => unknown, second: () => unknown): unknown {
  let value: unknown
  try {
    value = first()
  } catch {
    return second()
  }
  return value instanceof Promise ? value.catch(second) : value
}
