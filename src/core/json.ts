import { messageOf } from './error-message.ts'
import { depthOf, JsonText } from './json-text.ts'
import { reportCount, reportGetters } from './lost-data.ts'
import type { LossReport } from './lost-data.ts'
import { tagOf } from './objects.ts'

/**
 * A value that can be stored as JSON unchanged.
 *
 * `JSON.stringify` alone changes some values silently: `NaN` becomes `null`, a `Map` becomes `{}`,
 * and a `Date` becomes a string. Millrace rejects such values with an error that names the path.
 * Only properties that are `undefined` are omitted, as always in JSON.
 *
 * Objects with a `toJSON` method are rejected too, because the handler would get the result of the
 * method and not the object. Instances of other classes are stored as their own properties,
 * with a warning if they have getters.
 */
export type Json =
  | string
  | number
  | boolean
  | null
  | undefined
  | readonly Json[]
  | { readonly [key: string]: Json }

/** Separates JSON texts that are sent as one. No JSON text can contain it (RFC 7464). */
export const RECORD_SEPARATOR = '\u001E'

/**
 * `T` if it survives being stored as JSON. `Date`, `bigint`, `Map`, functions and the like become
 * `never`. A property for a file that may be a string or bytes is accepted, and checked at run time.
 */
export type JsonSafe<T> = unknown extends T
  ? T
  : T extends Json
    ? T
    : T extends NotJson
      ? never
      : IsError<T> extends true
        ? never
        : { [Key in keyof T]: JsonSafe<T[Key]> | FileForms<T[Key]> }

// SDKs declare a file as `string | Uint8Array | URL`, or as tagged objects with these. Messages without files, or with
// files as strings, have the same type.
type FileForms<T> = string | Uint8Array extends T | TaggedData<T>
  ? Extract<T, Uint8Array | ArrayBuffer | URL | { type: 'url'; url: URL }>
  : never

type TaggedData<T> = T extends { type: 'data'; data: infer Data } ? Data : never

// `T extends Error` alone would also match the fields of a contact form: a name and a message.
type IsError<T> = T extends Error ? (keyof Error extends keyof T ? true : false) : false

/**
 * A compile-time check that `T` can be stored as JSON. Intersect it with the type of a parameter:
 * it has no effect if `T` is valid, and otherwise causes a readable compile error.
 */
export type MustBeJson<T, Where extends string> = [T] extends [Json]
  ? unknown
  : [T] extends [JsonSafe<T>]
    ? unknown
    : {
        readonly [Problem in `${Where} must survive JSON: ${JsonAdvice<Where>}`]: never
      }

// A carry has no schema, and that of a step is an option.
type JsonAdvice<Where> = Where extends 'what a step returns'
  ? 'pass { result: jsonOf<T>() } or a schema for a Date or a class, and use a string or an array in place of bigint, Map, Set or bytes'
  : Where extends 'carry'
    ? 'use a string (ISO instant, decimal, base64) in place of Date, bigint, Map, Set or bytes'
    : 'use jsonOf<T>() for a Date or a class, and a string or an array in place of bigint, Map, Set or bytes'

/**
 * A value that JSON cannot store. The caller knows what the value is for, and wraps this error in its
 * own.
 */
export class UnencodableError extends Error {
  /** The path from the root of the value, such as `items[3].price`. Empty for the value itself. */
  readonly path: string
  readonly segments: readonly (string | number)[]
  readonly reason: string

  constructor(segments: readonly (string | number)[], reason: string, options?: ErrorOptions) {
    const path = pathText(segments)
    super(path === '' ? reason : `${path}: ${reason}`, options)
    this.name = 'UnencodableError'
    this.path = path
    this.segments = segments
    this.reason = reason
  }
}

/**
 * Returns the JSON text of `value`, which parses back to the same value. `undefined` becomes `null`:
 * it means "no input". Throws `UnencodableError`. If the value has a schema, the error for a `Date` suggests `jsonOf`.
 */
export function encodeJson(value: unknown, hasSchema = false, report?: LossReport): string {
  if (value === undefined) return 'null'
  let problem: Problem | undefined
  try {
    problem = problemIn(value, undefined, report)
    if (problem === undefined) return JSON.stringify(value)
  } catch (error) {
    // A getter or a proxy threw, or the text is longer than a string can be.
    throw new UnencodableError([], UNREADABLE, { cause: error })
  }
  if (value instanceof JsonText) return checkedText(value)
  const advice =
    hasSchema && problem.hasToJson === true ? ', or declare the type with jsonOf<T>()' : ''
  throw new UnencodableError(problem.segments.toReversed(), problem.reason + advice)
}

/**
 * Returns the text of `JSON.stringify`, also if it parses back to another value. Throws `UnencodableError` if there is no
 * such text, or the server could not read it.
 */
export function stringifyJson(value: unknown): string {
  if (value instanceof JsonText) return checkedText(value)
  let text: string | undefined
  try {
    text = JSON.stringify(value)
  } catch (cause) {
    throw stringifyFailure(value, cause)
  }
  if (text === undefined) return typeof value === 'object' ? 'null' : encodeJson(value)
  if (text.length > 2 * MAX_DEPTH && depthOf(text) > MAX_DEPTH)
    throw new UnencodableError([], TOO_DEEP)
  return text
}

/** The error of `JSON.stringify` has no path. A second pass fails at the same value, and notes where that is. */
function stringifyFailure(root: unknown, cause: unknown): UnencodableError {
  if (cause instanceof RangeError)
    return new UnencodableError([], `it is too large or too deep (${cause.message})`, { cause })
  const paths = new Map<unknown, UnencodableError['segments']>()
  let last: { path: UnencodableError['segments']; value: unknown } = { path: [], value: null }
  let reason: string | undefined
  try {
    JSON.stringify(root, function visit(this: unknown, key, value: unknown) {
      const parent = paths.get(this)
      const path = parent === undefined ? [] : [...parent, Array.isArray(this) ? Number(key) : key]
      last = { path, value }
      if (typeof value === 'object' && value !== null) paths.set(value, path)
      return value
    })
  } catch {
    if (typeof last.value === 'bigint') reason = NO_BIGINT
    else if (cause instanceof TypeError && /circular|cyclic/i.test(cause.message)) reason = CYCLE
  }
  return reason === undefined
    ? new UnencodableError([], UNREADABLE, { cause })
    : new UnencodableError(last.path, reason, { cause })
}

/** Returns the text, after a check that it is JSON and that the server can read it. */
function checkedText(json: JsonText): string {
  const { text } = json
  try {
    json.toJSON()
  } catch (error) {
    const why = messageOf(error)
    throw new UnencodableError([], `the text is not valid JSON (${why})`, { cause: error })
  }
  if (depthOf(text) > MAX_DEPTH) throw new UnencodableError([], TOO_DEEP)
  // Half of a surrogate pair cannot be written in UTF-8. Its escape means the same in JSON.
  return text.replaceAll(/\p{Surrogate}/gu, (half) => `\\u${half.charCodeAt(0).toString(16)}`)
}

/** Parses JSON from outside. The caller declares the type of the result, and checks it. */
export function decodeJson(text: string): unknown {
  return JSON.parse(text)
}

type NotJson =
  | bigint
  | symbol
  | Date
  | ((...values: never[]) => unknown)
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | Uint8Array
  | URL
  | RegExp
  | PromiseLike<unknown>

/**
 * Why a value cannot be stored, and where. Each level adds its segment on the way out, so valid
 * values cost nothing.
 */
interface Problem {
  readonly segments: (string | number)[]
  readonly reason: string
  readonly hasToJson?: boolean
}

// PostgreSQL's parser fails near 6 000 levels with its default stack. Real payloads have fewer than
// 20.
const MAX_DEPTH = 1_000
const TOO_DEEP = `it is nested deeper than ${MAX_DEPTH} levels`
const NO_BIGINT = 'JSON has no bigint. Pass it as a string'
const CYCLE = 'it contains itself. Pass a value without cycles'
const UNREADABLE = 'reading it failed. See the cause'

/**
 * The objects that contain a value, innermost first. A linked list is cheaper than an array for small
 * payloads.
 */
interface Ancestors {
  readonly value: object
  readonly parent: Ancestors | undefined
  readonly depth: number
}

function problemIn(
  value: unknown,
  parent: Ancestors | undefined,
  report?: LossReport,
): Problem | undefined {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return undefined
    case 'number':
      return Number.isFinite(value) ? undefined : problem(`${value} would be stored as null`)
    case 'object':
      return value === null ? undefined : problemInside(value, parent, report)
    case 'undefined':
      return problem('undefined in an array would be stored as null. Pass null, or leave it out')
    case 'bigint':
      return problem(NO_BIGINT)
    default:
      return problem(`JSON has no ${typeof value}. Leave it out`)
  }
}

function problemInside(
  value: object,
  parent: Ancestors | undefined,
  report?: LossReport,
): Problem | undefined {
  const depth = (parent?.depth ?? 0) + 1
  for (let outer = parent; outer !== undefined; outer = outer.parent) {
    if (outer.value === value) return problem(CYCLE)
  }
  if (depth > MAX_DEPTH) return problem(TOO_DEEP)
  const here = { value, parent, depth }
  return Array.isArray(value)
    ? problemInItems(value, here, report)
    : problemInProperties(value, here, report)
}

function problemInItems(
  items: readonly unknown[],
  parent: Ancestors,
  report?: LossReport,
): Problem | undefined {
  if (report !== undefined) reportCount(items, report)
  for (let index = 0; index < items.length; index += 1) {
    const found = problemIn(items[index], parent, report)
    if (found !== undefined) return prependSegment(index, found)
  }
  return undefined
}

function problemInProperties(
  value: object,
  parent: Ancestors,
  report?: LossReport,
): Problem | undefined {
  if (!isPlain(value, report)) return { ...problem(reasonFor(value)), hasToJson: hasToJson(value) }
  for (const key of Object.keys(value)) {
    const property = value[key]
    const found = property === undefined ? undefined : problemIn(property, parent, report)
    if (found !== undefined) return prependSegment(key, found)
  }
  return undefined
}

/** Whether the object is stored as its own properties. Reports the getters that this omits. */
function isPlain(value: object, report?: LossReport): value is Readonly<Record<string, unknown>> {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Object.prototype || prototype === null) return true
  if (tagOf(value) !== 'Object' || hasToJson(value)) return false
  if (report !== undefined) reportGetters(value, report)
  return true
}

function hasToJson(value: object): boolean {
  return 'toJSON' in value && typeof value.toJSON === 'function'
}

function reasonFor(value: object): string {
  const tag = tagOf(value)
  if (tag === 'Date') return 'a Date would come back as a string. Pass date.toISOString()'
  if (tag === 'Map') return 'a Map would be stored empty. Pass Object.fromEntries(map)'
  if (tag === 'Set') return 'a Set would be stored empty. Pass [...set]'
  if (ArrayBuffer.isView(value) || tag.endsWith('ArrayBuffer')) {
    return 'JSON has no bytes. Pass them as a base64 string'
  }
  return hasToJson(value)
    ? 'an object with a toJSON() would come back as something else. Pass what toJSON() returns'
    : `the object (${tag}) would not come back as it is. Pass a plain object or a string`
}

function problem(reason: string): Problem {
  return { segments: [], reason }
}

function prependSegment(segment: string | number, found: Problem): Problem {
  found.segments.push(segment)
  return found
}

function pathText(segments: readonly (string | number)[]): string {
  const parts = segments.map((segment) => {
    if (typeof segment === 'number') return `[${segment}]`
    return /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(segment)
      ? `.${segment}`
      : `[${JSON.stringify(segment)}]`
  })
  return parts.join('').replace(/^\./, '')
}
