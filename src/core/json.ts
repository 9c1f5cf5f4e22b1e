import { PayloadTooLargeError } from '../errors.ts'
import { messageOf } from './error-message.ts'
import { depthOf, JsonText } from './json-text.ts'
import { lostGetters, reportCount, reportGetters } from './lost-data.ts'
import type { LossReport } from './lost-data.ts'
import { isObject, tagOf } from './objects.ts'
import { asRefusal } from './refusal.ts'
import { isRounded, parseExactly } from './rounded-integers.ts'

/**
 * A value that can be stored as JSON unchanged.
 *
 * `JSON.stringify` alone changes some values silently: `NaN` becomes `null`, a `Map` becomes `{}`,
 * and a `Date` becomes a string. Millrace rejects such values with an error that names the path.
 * Only properties that are `undefined` are omitted, as always in JSON.
 *
 * Objects with a `toJSON` method are rejected too, because the handler would get the result of the
 * method and not the object. Instances of other classes are stored as their own properties.
 * If they have getters, an input is rejected, and other values get a warning.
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
export function encodeJson(value: unknown, hasSchema = false, report?: Losses): string {
  if (value === undefined) return 'null'
  let problem: Problem | undefined
  try {
    problem = problemIn(value, undefined, report)
    if (problem === undefined) return stringifyWithBigints(value)
  } catch (error) {
    // A getter or a proxy threw, or the text is longer than a string can be.
    throw new UnencodableError([], UNREADABLE, { cause: error })
  }
  if (value instanceof JsonText) return checkedText(value)
  const advice =
    hasSchema && problem.hasToJson === true ? ', or declare the type with jsonOf<T>()' : ''
  const error = new UnencodableError(problem.segments.toReversed(), problem.reason + advice)
  throw problem.isRefusal === true ? asRefusal('unstorable-value', error) : error
}

/** Where to warn about the getters of a class, or `'refuse'`. */
type Losses = LossReport | 'refuse'

/**
 * Returns the text of `JSON.stringify`, also if it parses back to another value. Throws `UnencodableError` if there is no
 * such text, if the server could not read it, or if `check` throws it. Throws `PayloadTooLargeError` for a large file.
 */
export function stringifyJson(value: unknown, check?: PartCheck): string {
  if (value instanceof JsonText) return checkedText(value)
  try {
    const text = isOrdinary(value, 1) ? JSON.stringify(value) : undefined
    return text ?? stringifyParts(value, check)
  } catch (cause) {
    if (cause instanceof UnencodableError || cause instanceof PayloadTooLargeError) throw cause
    const reason = cause instanceof RangeError ? `it is too large (${cause.message})` : UNREADABLE
    throw new UnencodableError([], reason, { cause })
  }
}

type Path = UnencodableError['segments']

/** Gets each part of a value after its `toJSON`, except finite numbers, and returns what to store. */
export type PartCheck = (part: unknown, path: () => Path, holder: unknown) => unknown

// `JSON.stringify` writes these as `{}`.
const EMPTY_IN_JSON = new Set(['Map', 'Set', 'ArrayBuffer', 'SharedArrayBuffer', 'DataView'])

export const refuseCollections: PartCheck = (part, path) => {
  if (!isObject(part) || !EMPTY_IN_JSON.has(tagOf(part))) return part
  throw asRefusal('unstorable-value', new UnencodableError(path(), reasonFor(part)))
}

/** Whether the value has JSON, and contains no instance of a class except `Date`. */
export function isPlainJson(value: unknown, depth = 1): boolean {
  if (!isObject(value)) return problemIn(value, undefined) === undefined
  if (tagOf(value) === 'Date') return true
  if (depth > MAX_DEPTH) return false
  if (Array.isArray(value)) return value.every((item) => isPlainJson(item, depth + 1))
  return (
    isPlain(value) &&
    Object.values(value).every((field) => field === undefined || isPlainJson(field, depth + 1))
  )
}

/** Whether the value needs none of the checks of `stringifyParts`, which is several times slower. */
function isOrdinary(value: unknown, depth: number): boolean {
  if (!isObject(value)) return typeof value !== 'bigint'
  if (depth > MAX_DEPTH) return false
  if (Array.isArray(value)) return value.every((item) => isOrdinary(item, depth + 1))
  if (value['toJSON'] !== undefined) return value['toJSON'] === Date.prototype.toJSON
  if (!isPlain(value) && tagOf(value) !== 'Object') return false
  for (const key in value) if (!isOrdinary(value[key], depth + 1)) return false
  return true
}

/** Like `stringifyJson`, but always visits each part, and passes on what a getter or `toJSON` throws. */
export function stringifyParts(root: unknown, check?: PartCheck): string {
  // The objects that are being written, outermost first, and their keys.
  const ancestors: unknown[] = []
  const keys: (string | number)[] = []
  const countBytes = createByteCounter()
  // In advance, because `JSON.stringify` calls the `toJSON` of a Buffer before `visit`.
  function countBuffers(parts: readonly unknown[]): void {
    for (const part of parts)
      if (ArrayBuffer.isView(part) && hasToJson(part)) countBytes(part, MAX_BUFFER_BYTES)
  }
  function visit(this: unknown, key: string, value: unknown): unknown {
    if (Number.isFinite(value)) return value
    while (ancestors.length > 0 && ancestors.at(-1) !== this) ancestors.pop()
    keys[ancestors.length] = Array.isArray(this) ? Number(key) : key
    const path = (): Path => keys.slice(1, ancestors.length + 1)
    const part = check === undefined ? value : check(value, path, this)
    if (typeof part === 'bigint' && !isRounded(String(part)))
      throw new UnencodableError(path(), NO_BIGINT)
    if (!isObject(part)) return withRawBigint(key, part)
    if (ancestors.includes(part)) throw new UnencodableError(path(), CYCLE)
    if (ancestors.push(part) > MAX_DEPTH) throw new UnencodableError([], TOO_DEEP)
    if (ArrayBuffer.isView(part)) countBytes(part, MAX_TYPED_ARRAY_ITEMS)
    else countBuffers(Array.isArray(part) ? part : Object.values(part))
    return part
  }
  countBuffers([root])
  const text: string | undefined = JSON.stringify(root, visit)
  if (text !== undefined) return text
  return typeof root === 'object' ? 'null' : encodeJson(root)
}

// JSON has a number for each byte of a Buffer, and a key too for other typed arrays. More would block the event loop.
const MAX_BUFFER_BYTES = 4_000_000
const MAX_TYPED_ARRAY_ITEMS = 1_000_000

function createByteCounter(): (view: ArrayBufferView, maxItems: number) => void {
  let bytes = 0
  let share = 0
  return (view, maxItems) => {
    bytes += view.byteLength
    share += ('length' in view ? Number(view.length) : 0) / maxItems
    if (share <= 1) return
    const cure = 'Store it elsewhere, and pass a reference.'
    throw new PayloadTooLargeError('the binary data', bytes, Math.round(bytes / share), cure)
  }
}

/** Like `JSON.stringify`, but writes the digits of a `bigint`, as in a value that `decodeJson` has returned. */
export function stringifyWithBigints(value: unknown): string {
  try {
    return JSON.stringify(value)
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    return JSON.stringify(value, withRawBigint)
  }
}

function withRawBigint(_key: string, part: unknown): unknown {
  return typeof part === 'bigint' ? JSON.rawJSON(String(part)) : part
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

/** Parses JSON from outside. An integer that a number would round becomes a `bigint`. The caller checks the type. */
export function decodeJson(text: string): unknown {
  return parseExactly(text)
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
  readonly isRefusal?: true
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
  report?: Losses,
): Problem | undefined {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return undefined
    case 'number':
      return Number.isFinite(value) ? undefined : problem(`${value} would be stored as null`)
    case 'object':
      return isObject(value) ? problemInside(value, parent, report) : undefined
    case 'undefined':
      return problem('undefined in an array would be stored as null. Pass null, or leave it out')
    case 'bigint':
      // Only if it comes back as a bigint. A handler can then pass its input on.
      return isRounded(String(value)) ? undefined : problem(NO_BIGINT)
    default:
      return problem(`JSON has no ${typeof value}. Leave it out`)
  }
}

function problemInside(
  value: Readonly<Record<string, unknown>>,
  parent: Ancestors | undefined,
  report?: Losses,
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
  report?: Losses,
): Problem | undefined {
  if (typeof report === 'object') reportCount(items, report)
  for (let index = 0; index < items.length; index += 1) {
    const found = problemIn(items[index], parent, report)
    if (found !== undefined) return prependSegment(index, found)
  }
  return undefined
}

function problemInProperties(
  value: Readonly<Record<string, unknown>>,
  parent: Ancestors,
  report?: Losses,
): Problem | undefined {
  if (!isPlain(value)) {
    const found = problemOfInstance(value, report)
    if (found !== undefined) return found
  }
  for (const key of Object.keys(value)) {
    const property = value[key]
    const found = property === undefined ? undefined : problemIn(property, parent, report)
    if (found !== undefined) return prependSegment(key, found)
  }
  return undefined
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null
}

/** Undefined: the object is stored as its own properties. Reports the getters that this omits. */
function problemOfInstance(value: object, report?: Losses): Problem | undefined {
  if (tagOf(value) !== 'Object' || hasToJson(value))
    return { ...problem(reasonFor(value)), hasToJson: hasToJson(value) }
  if (typeof report === 'object') reportGetters(value, report)
  const lost = report === 'refuse' ? lostGetters(value) : undefined
  if (lost === undefined) return undefined
  return { ...problem(`it is ${lost}, or declare the type with jsonOf<T>()`), isRefusal: true }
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
