import { types } from 'node:util'
import { JsonText } from './json-text.ts'
import { isObject, isRecord } from './objects.ts'
import { isDateOrTemporal } from './time/temporal.ts'

// A call takes its arguments as they are at the call. Whatever it reads after an `await` is a copy.

/** Copies plain objects, arrays and Dates, five levels deep. Other objects are shared, such as an `AbortSignal`. */
export function snapshot<T>(value: T): T {
  return copy(value, MAX_OPTIONS_DEPTH, SHARING)
}

/** Like `snapshot`, for options that may be an instance of a class, whose `known` options may be getters. */
export function snapshotOptions<T>(options: T, known: readonly string[]): T {
  if (!isRecord(options)) return options
  if (Object.getPrototypeOf(options) === Object.prototype) return snapshot(options)
  // Left as it is, so that the check of the options refuses it.
  if (isDateOrTemporal(options)) return options
  const present = known.filter((name) => name in options)
  const values = Object.fromEntries(present.map((name) => [name, options[name]]))
  return snapshot({ ...options, ...values })
}

/** The items of an array or another built-in collection. Undefined for any other iterable, which is read lazily. */
export function listOf<T>(items: Iterable<T> | AsyncIterable<T>): readonly T[] | undefined {
  if (Array.isArray(items)) return items
  return isCollection(items) ? [...items] : undefined
}

function isCollection<T>(items: Iterable<T> | AsyncIterable<T>): items is Iterable<T> {
  return types.isSet(items) || types.isMap(items) || types.isTypedArray(items)
}

export type Prepare<T, R> = (item: T) => R | Promise<R>

/**
 * Takes the items of a bulk call as they are now. The caller passes each returned item to the returned function, in order.
 *
 * Plain data is copied, which is much faster than preparing it. An instance of a class cannot be copied, because its
 * getters and `toJSON` may read private state. If the list has one, all items are prepared now.
 */
export function takeItems<T, R>(
  list: readonly T[],
  prepare: Prepare<T, R>,
): readonly [readonly T[], Prepare<T, R>] {
  const copying = { onOther: rejectCopy, copies: new Map<object, unknown>() }
  try {
    return [list.map((item) => copy(item, MAX_ITEM_DEPTH, copying)), prepare]
  } catch {
    // `prepare` also reports what else the copy has met: a cycle, or a getter that throws.
    return [[...list], preparedNow(list, prepare)]
  }
}

function preparedNow<T, R>(list: readonly T[], prepare: Prepare<T, R>): Prepare<T, R> {
  const prepared = Array.from(list, (item) => {
    const result = prepare(item)
    // Its error is thrown when its turn comes.
    if (result instanceof Promise) result.catch(() => undefined)
    return result
  })
  let rest = prepared.values()
  // Awaited together, so that the writer gets the others without a wait for each.
  async function awaitAll(first: Promise<R>): Promise<R> {
    const value = await first
    const others: R[] = []
    for (const each of rest) others.push(await each)
    rest = others.values()
    return value
  }
  return () => {
    const next = rest.next()
    if (next.done === true) throw new Error('more items were read than were prepared')
    return next.value instanceof Promise ? awaitAll(next.value) : next.value
  }
}

// Both end a cycle. The deepest option is `retry.backoff.base`.
const MAX_OPTIONS_DEPTH = 5
const MAX_ITEM_DEPTH = 100
// An object that many items share, such as a template, is among the first. Remembering all would cost more than the copy.
const MAX_REMEMBERED = 200

interface Copying {
  /** Returns what stands for a value that is not plain data. */
  readonly onOther: (other: unknown) => unknown
  readonly copies?: Map<object, unknown>
}

const SHARING: Copying = { onOther: (other) => other }

function rejectCopy(): never {
  throw new Error('the value is not plain data')
}

function copy<T>(value: T, depth: number, copying: Copying): T
function copy(value: unknown, depth: number, copying: Copying): unknown {
  if (typeof value === 'function') return copying.onOther(value)
  if (!isObject(value)) return value
  if (depth === 0) return copying.onOther(value)
  const { copies } = copying
  // Decided first, because the parts of a large object would fill the map.
  const isRemembered = copies !== undefined && copies.size < MAX_REMEMBERED
  const copied = copies?.get(value) ?? copyObject(value, depth - 1, copying)
  if (isRemembered) copies.set(value, copied)
  return copied
}

function copyObject(value: object, depth: number, copying: Copying): unknown {
  const prototype: unknown = Object.getPrototypeOf(value)
  if ((prototype === Object.prototype || prototype === null) && !('toJSON' in value)) {
    const fields: Record<string, unknown> = { ...value }
    for (const name in fields) {
      const field = fields[name]
      if (typeof field === 'object' || typeof field === 'function')
        fields[name] = copy(field, depth, copying)
    }
    return fields
  }
  if (Array.isArray(value) && prototype === Array.prototype)
    return value.map((item: unknown) => copy(item, depth, copying))
  if (value instanceof Date && prototype === Date.prototype) return new Date(value)
  return value instanceof JsonText ? value : copying.onOther(value)
}
