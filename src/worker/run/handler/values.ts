import { decodeJson } from '../../../core/json.ts'
import { hasRoundedInteger, warnOfRounding } from '../../../core/rounded-integers.ts'
import { mayChangeValues } from '../../../core/schema-changes.ts'
import type { Warn } from '../../../core/warn.ts'
import { definitionOf } from '../../../jobs/define/definition.ts'
import { inputFrom } from '../../../jobs/define/input.ts'
import type { JobKind } from '../../../jobs/define/kind.ts'
import type { ClaimedRow } from '../../claimed-row.ts'

/**
 * Values of the application: the input of a handler, and what the handler returns or throws. They
 * can be of any type.
 */

/** The input for the handler. Throws, or returns a promise that rejects, if it cannot be read. */
export function inputOf(row: ClaimedRow, kind: JobKind, warn: Warn): unknown {
  const definition = definitionOf(kind)
  const stored = row.decoded === undefined ? decodePayload(row, warn) : row.decoded
  const parsed = inputFrom(definition, stored)
  if (mayChangeValues(definition.input)) row.input = { stored, parsed }
  return parsed
}

function decodePayload(row: ClaimedRow, warn: Warn): unknown {
  if (row.payload === null) {
    throw new SyntaxError(`the payload of job ${row.job_id} is missing from the table jobs`)
  }
  if (hasRoundedInteger(row.payload))
    warnOfRounding(warn, 'the input', { kind: row.kind, id: row.job_id })
  return decodeJson(row.payload)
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
