import { decodeJson, encodeJson, UnencodableError } from '../../core/json.ts'
import { byteLength } from '../../core/text.ts'
import { PayloadTooLargeError, describeValue } from '../../errors.ts'
import { asFinal } from '../final-errors.ts'

/**
 * The result of a step as JSON; null for undefined. A value with `toJSON`, such as a `Date`, is stored
 * as what `toJSON` returns. The errors are final: another attempt would repeat the effect and fail in
 * the same way.
 */
export function encodeResult(step: string, value: unknown, maxBytes: number): string | null {
  if (value === undefined) return null
  let text: string
  try {
    text = encodeValue(value)
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : 'see the cause'
    throw asFinal(
      new TypeError(`the result of step ${describeValue(step)} cannot be stored: ${reason}`, {
        cause,
      }),
    )
  }
  const bytes = byteLength(text)
  if (bytes <= maxBytes) return text
  throw asFinal(
    new PayloadTooLargeError(`the result of step ${describeValue(step)}`, bytes, maxBytes),
  )
}

/** A value of the log, of the type that its row says. */
export function decodeValue<T = unknown>(text: string | null): T {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- a run or a statement wrote this JSON
  return (text === null ? undefined : decodeJson(text)) as T
}

function encodeValue(value: unknown): string {
  try {
    return encodeJson(value)
  } catch {
    // The decoded string has only JSON values, but may be nested too deeply for the server.
    return encodeJson(decodeJson(stringifyStrict(value)))
  }
}

type Path = UnencodableError['segments']

/** Like `JSON.stringify`, but throws where that would lose data silently, as for a `Map`. */
function stringifyStrict(root: unknown): string {
  const paths = new Map<unknown, Path>()
  return JSON.stringify(root, function check(this: unknown, key, value: unknown) {
    const parentPath = paths.get(this)
    const path =
      parentPath === undefined ? [] : [...parentPath, Array.isArray(this) ? Number(key) : key]
    const type = Object.prototype.toString.call(value).slice('[object '.length, -1)
    if (type === 'Object' || type === 'Array') paths.set(value, path)
    else if (!SCALARS.has(type) && !Number.isFinite(value)) {
      const what = type === 'Number' ? String(value) : `a value of type ${type}`
      throw new UnencodableError(path, `JSON cannot hold ${what}. Return plain data`)
    }
    return value
  })
}

const SCALARS: ReadonlySet<string> = new Set(['String', 'Boolean', 'Null', 'Undefined'])
