import { isDeepStrictEqual } from 'node:util'
import { decodeJson, stringifyJson } from './json.ts'
import { isObject, isRecord, tagOf } from './objects.ts'
import type { Schema, SchemaResult } from './schema.ts'

// Standard Schema describes neither defaults nor transforms. Both show only in what a schema returns.

type Path = readonly (string | number)[]

/** A field whose value in a schema's output differs from that in its input. */
export interface Change {
  readonly path: Path
  readonly before: unknown
  readonly after: unknown
}

/** False for `typed` and `jsonOf`. */
export function mayChangeValues(schema: Schema | null | undefined): schema is Schema {
  return schema !== null && schema !== undefined && schema['~standard'].vendor !== 'millrace'
}

/** The fields of `output` that `input` lacks, or has with another value. `input` is JSON, so the search ends. */
export function findChanges(input: unknown, output: unknown): readonly Change[] {
  const search: Search = { changes: [], path: [] }
  if (input !== output) visit(input, output, search)
  return search.changes
}

interface Search {
  readonly changes: Change[]
  readonly path: (string | number)[]
}

// Each job with a schema passes here, and most fields are equal. So they cost only a comparison.
function visit(before: unknown, after: unknown, search: Search): void {
  const { changes, path } = search
  if (Array.isArray(before) && Array.isArray(after) && before.length === after.length) {
    for (let index = 0; index < after.length; index += 1) {
      if (before[index] === after[index]) continue
      path.push(index)
      visit(before[index], after[index], search)
      path.pop()
    }
  } else if (isRecord(before) && isRecord(after) && tagOf(after) === 'Object') {
    for (const key in after) {
      if (before[key] === after[key] || !Object.hasOwn(after, key)) continue
      path.push(key)
      visit(Object.hasOwn(before, key) ? before[key] : undefined, after[key], search)
      path.pop()
    }
  } else if (after !== undefined) changes.push({ path: [...path], before, after })
}

export function valueAt(root: unknown, path: Path): unknown {
  return path.reduce((value, key) => (isObject(value) ? value[key] : undefined), root)
}

export function hasValueAt(root: unknown, path: Path, value: unknown): boolean {
  return isDeepStrictEqual(valueAt(root, path), value)
}

/** Parses the JSON text, and sets these fields. Undefined removes a field. */
export function withValues(
  text: string,
  fields: readonly Change[],
  valueOf: (field: Change) => unknown,
): unknown {
  return fields.reduce<unknown>(
    (root, field) => setAt(root, field.path, valueOf(field)),
    decodeJson(text),
  )
}

function setAt(root: unknown, [key, ...rest]: Path, value: unknown): unknown {
  if (key === undefined) return value
  const parent = isObject(root) ? root : {}
  const field = setAt(Object.hasOwn(parent, key) ? parent[key] : undefined, rest, value)
  if (field === undefined) Reflect.deleteProperty(parent, key)
  else if (key !== '__proto__') Reflect.set(parent, key, field)
  return parent
}

/** Undefined: the value has no JSON form. */
export function tryStringify(value: unknown): string | undefined {
  try {
    return stringifyJson(value)
  } catch {
    return undefined
  }
}

/** Undefined: the schema threw. */
export type Trial = SchemaResult<unknown> | undefined

/** Yields the values to validate, and receives each result. So the same code serves asynchronous schemas. */
export type Trials<T> = Generator<unknown, T, Trial>

/** For a schema that has parsed the real value at once. The order of calls depends on the result being synchronous too. */
export function runTrials<T>(schema: Schema, trials: Trials<T>): T {
  for (let next = trials.next(); ;) {
    if (next.done === true) return next.value
    next = trials.next(tryValidate(schema, next.value))
  }
}

export async function runTrialsAsync<T>(schema: Schema, trials: Trials<T>): Promise<T> {
  for (let next = trials.next(); ;) {
    if (next.done === true) return next.value
    next = trials.next(await validateAsync(schema, next.value).catch(() => undefined))
  }
}

interface ZodSchema {
  safeParseAsync(value: unknown): Promise<{ data: unknown; error?: SchemaResult<never> }>
}

// The standard method of zod first tries to parse synchronously, and drops the promise of a transform. If that rejects
// a value of a trial, the process ends.
async function validateAsync(schema: Schema | ZodSchema, value: unknown): Promise<Trial> {
  if (!('safeParseAsync' in schema)) return schema['~standard'].validate(value)
  const { data, error } = await schema.safeParseAsync(value)
  return error ?? { value: data }
}

/** Undefined: the schema threw, or returned a promise, as zod does if a transform throws. */
export function tryValidate(schema: Schema, value: unknown): Trial {
  try {
    const result = schema['~standard'].validate(value)
    if (!('then' in result)) return result
    result.catch(() => undefined)
    return undefined
  } catch {
    return undefined
  }
}
