import { decodeJson } from '../../../core/json.ts'
import { recordError } from '../../../core/recorded-error.ts'
import { bigintAdvice, findRoundedIntegers } from '../../../core/rounded-integers.ts'
import { mayChangeValues } from '../../../core/schema-changes.ts'
import { definitionOf } from '../../../jobs/define/definition.ts'
import { inputFrom } from '../../../jobs/define/input.ts'
import type { JobKind } from '../../../jobs/define/kind.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import { appendNote } from '../services/stored-values.ts'
import type { Remarked } from '../services/stored-values.ts'

/**
 * Values of the application: the input of a handler, and what the handler returns or throws. They
 * can be of any type.
 */

/** The input for the handler. Throws, or returns a promise that rejects, if it cannot be read. */
export function inputOf(row: ClaimedRow, kind: JobKind): unknown {
  const definition = definitionOf(kind)
  const stored = row.decoded === undefined ? decodePayload(row) : row.decoded
  const parsed = inputFrom(definition, stored)
  if (mayChangeValues(definition.input)) row.input = { stored }
  return parsed
}

function decodePayload(row: ClaimedRow): unknown {
  if (row.payload === null) {
    throw new SyntaxError(`the payload of job ${row.job_id} is missing from the table jobs`)
  }
  const [integer] = findRoundedIntegers(row.payload)
  if (integer === undefined) return JSON.parse(row.payload)
  firstBigints.set(row, BigInt(integer[0]))
  return decodeJson(row.payload)
}

// The run does not keep its payload.
const firstBigints = new WeakMap<object, bigint>()

/** The errors of the runtime, such as "Cannot mix BigInt and other types", do not say where the bigint comes from. */
export function noteBigint(run: Remarked & { readonly row: object }, error: unknown): void {
  const integer = firstBigints.get(run.row)
  if (integer !== undefined && /bigint/i.test(recordError(error).message))
    run.remarks = appendNote(run.remarks, `in the input, ${bigintAdvice(integer)}`)
}

/** Whether `await` would wait for it. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return (
    (typeof value === 'object' || typeof value === 'function') &&
    value !== null &&
    'then' in value &&
    typeof value.then === 'function'
  )
}

/**
 * For a handler that must not continue. Each call returns a new promise, so that the garbage collector
 * can free the handler.
 */
export function neverSettled(): Promise<never> {
  return new Promise(() => undefined)
}

/**
 * Keeps the process alive if the handler does not await this promise and it rejects. The end of the
 * run deals with it.
 */
export function markAsHandled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined)
  return promise
}
