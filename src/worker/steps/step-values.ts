import { encodeJson, stringifyParts, UnencodableError } from '../../core/json.ts'
import type { PartCheck } from '../../core/json.ts'
import { reportLosses } from '../../core/lost-data.ts'
import type { LossReport } from '../../core/lost-data.ts'
import { isObject, tagOf } from '../../core/objects.ts'
import { isRounded } from '../../core/rounded-integers.ts'
import { encodeFor, isJsonOf, validate } from '../../core/schema.ts'
import type { Schema } from '../../core/schema.ts'
import { byteLength } from '../../core/text.ts'
import { InvalidInputError, PayloadTooLargeError, describeValue } from '../../errors.ts'
import { documentOf } from '../../jobs/inspect/records.ts'
import { asFinal } from '../final-errors.ts'
import type { StepRow } from './step-statements.ts'

interface ResultOptions {
  readonly schema: Schema | undefined
  readonly maxBytes: number
  readonly report: LossReport
}

/**
 * The result of a step as JSON; null for undefined. A value with `toJSON`, such as a `Date`, is stored
 * as what `toJSON` returns. The errors are final: another attempt would repeat the effect and fail in
 * the same way.
 */
export function encodeResult(
  step: string,
  value: unknown,
  { schema, maxBytes, report }: ResultOptions,
): string | null {
  if (value === undefined) return null
  let text: string
  try {
    text = encodeValue(schema, value, report)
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

/**
 * Parses a result that is recorded already, so a rejection cannot repeat the step. The error is not final: the next
 * deploy may accept the result.
 */
export async function parseResult({ name, value }: StepRow, schema: Schema): Promise<unknown> {
  try {
    return await validate(schema, name, documentOf(value))
  } catch (cause) {
    if (!(cause instanceof InvalidInputError)) throw cause
    const issues = cause.issues.map(({ path, message }) =>
      path.length === 0 ? message : `${path.map(String).join('.')}: ${message}`,
    )
    throw new TypeError(
      `the recorded result of step ${describeValue(name)} does not match its schema: ${issues.join('; ')}. The step is not called again. Deploy a schema that accepts the result, or repeat the step: cancel the job, and retry it from that step.`,
      { cause },
    )
  }
}

/** Encodes the result of a step, or a chunk. */
export function encodeValue(
  schema: Schema | undefined,
  value: unknown,
  report: LossReport,
): string {
  if (isJsonOf(schema)) return encodeFor(schema, value, report)
  try {
    return encodeJson(value, false, report)
  } catch {
    const text = stringifyParts(value, rejectSilentLoss)
    reportLosses(value, report)
    return text
  }
}

/** Throws where `JSON.stringify` would lose data silently, as for a `Map`. */
const rejectSilentLoss: PartCheck = (part, path, holder) => {
  if (isPgResult(holder) && PG_INTERNALS.test(String(path().at(-1)))) return undefined
  const type = part === null || part === undefined ? 'Object' : tagOf(Object(part))
  if (STORABLE_TYPES.has(type) || (typeof part === 'bigint' && isRounded(String(part)))) return part
  const what = typeof part === 'number' ? String(part) : `a value of type ${type}`
  const hint = type === 'BigInt' ? ': convert it with Number() or String()' : ''
  throw new UnencodableError(path(), `JSON cannot hold ${what}. Return plain data${hint}`)
}

const STORABLE_TYPES: ReadonlySet<string> = new Set(['Object', 'Array', 'String', 'Boolean'])

// The fields of a result of node-postgres that its type does not declare. Some contain functions.
const PG_INTERNALS = /^(?:_parsers|_prebuiltEmptyResultObject|_types|parseRow|rowAsArray|RowCtor)$/

/** By shape, because the application may have its own copy of pg, or may have spread the result. */
function isPgResult(value: unknown): boolean {
  return isObject(value) && '_types' in value && 'rows' in value && 'rowCount' in value
}
