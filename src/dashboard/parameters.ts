import { isRecord } from '../core/objects.ts'
import { parseInstant } from '../core/time/parse-instant.ts'
import { InvalidOptionError } from '../errors.ts'
import { HttpError } from './http-error.ts'

/**
 * The fields of a query string or a JSON body. All values are untrusted: each getter validates its value
 * before any statement runs, and throws an `InvalidOptionError` with the value and how to fix it.
 */
export interface Parameters {
  /** Throws if there is a field that the route does not know. */
  only(...known: readonly string[]): void
  has(name: string): boolean
  /** The other getters treat null as a missing field. */
  isNull(name: string): boolean
  string(name: string): string | undefined
  /** Like `string`, but throws if the field is missing. */
  required(name: string): string
  /** A string or an array of strings. */
  strings(name: string): readonly string[] | undefined
  integer(name: string, max: number, min?: number): number | undefined
  boolean(name: string): boolean
  time(name: string): Date | undefined
  oneOf<T extends string>(name: string, known: readonly T[]): T | undefined
  /** The fields of a nested object in a body. */
  nested(name: string): Parameters | undefined
  /** A nested object, without validation of its fields. */
  object(name: string): Readonly<Record<string, unknown>> | undefined
}

/** Reads a query string, where names may repeat. */
export function queryParameters(query: URLSearchParams): Parameters {
  const values = new Map<string, unknown>()
  for (const name of query.keys()) {
    const all = query.getAll(name)
    values.set(name, all.length === 1 ? all[0] : all)
  }
  return createParameters(values)
}

/** Reads a JSON body, which must be an object. */
export function bodyParameters(text: string): Parameters {
  let body: unknown
  try {
    body = JSON.parse(text)
  } catch (error) {
    const why = error instanceof Error ? error.message : 'it cannot be parsed'
    throw new HttpError(400, 'NOT_JSON', `the body is not valid JSON: ${why}. Send an object.`)
  }
  if (isRecord(body)) return createParameters(new Map(Object.entries(body)))
  throw new HttpError(400, 'NOT_JSON', 'the body is not a JSON object. Send {"name": value, …}.')
}

function createParameters(values: ReadonlyMap<string, unknown>): Parameters {
  // `undefined` cannot be sent, and null means the same as no value.
  const get = (name: string): unknown => values.get(name) ?? undefined

  function string(name: string): string | undefined {
    const value = get(name)
    if (value === undefined || typeof value === 'string') return value
    throw new InvalidOptionError(name, value, 'expected a single string.')
  }

  function object(name: string): Readonly<Record<string, unknown>> | undefined {
    const value = get(name)
    if (value === undefined || isRecord(value)) return value
    throw new InvalidOptionError(name, value, 'expected an object in a JSON body.')
  }

  return {
    string,
    object,
    has: (name) => get(name) !== undefined,
    isNull: (name) => values.get(name) === null,
    only(...known) {
      for (const [name, value] of values) {
        if (known.includes(name)) continue
        const list = known.length === 0 ? 'It takes none' : `It takes ${known.join(', ')}`
        throw new InvalidOptionError(
          name.slice(0, 100),
          value,
          `this route has no such parameter. ${list}.`,
        )
      }
    },
    required(name) {
      const value = string(name)
      if (value !== undefined) return value
      throw new InvalidOptionError(name, value, 'it is required. Pass a string.')
    },
    strings(name) {
      const value = get(name)
      if (value === undefined) return undefined
      const all: readonly unknown[] = Array.isArray(value) ? value : [value]
      if (all.every((each) => typeof each === 'string')) return all
      throw new InvalidOptionError(name, value, 'expected a string or an array of strings.')
    },
    integer(name, max, min = 0) {
      const value = get(name)
      if (value === undefined) return undefined
      const count = typeof value === 'string' && /^\d{1,15}$/.test(value) ? Number(value) : value
      if (Number.isInteger(count) && Number(count) >= min && Number(count) <= max) {
        return Number(count)
      }
      throw new InvalidOptionError(name, value, `expected an integer from ${min} to ${max}.`)
    },
    boolean(name) {
      const value = get(name) ?? false
      if (typeof value === 'boolean') return value
      if (value === 'true' || value === 'false') return value === 'true'
      throw new InvalidOptionError(name, value, 'expected true or false.')
    },
    time(name) {
      const value = string(name)
      return value === undefined ? undefined : parseInstant(name, value)
    },
    oneOf(name, known) {
      const value = string(name)
      const found = known.find((each) => each === value)
      if (value === undefined || found !== undefined) return found
      throw new InvalidOptionError(name, value, `expected one of ${known.join(', ')}.`)
    },
    nested(name) {
      const value = object(name)
      return value === undefined ? undefined : createParameters(new Map(Object.entries(value)))
    },
  }
}
