/** The mistakes for which a run is refused, so that its job waits for corrected code (ADR 77). */
export type RefusalCode =
  | 'enqueue-outside-transaction'
  | 'follow-up-before-wait'
  | 'isolation-lowered'
  | 'missing-result'
  | 'missing-settled'
  | 'timestamp-as-duration'
  | 'transformed-twice'
  | 'unnamed-follow-up'
  | 'unstorable-value'

const codes = new WeakMap<object, RefusalCode>()

/** Marks an error whose message names the cure. If a method of `run` meets it, the run is refused. */
export function asRefusal<E extends Error>(code: RefusalCode, error: E): E {
  codes.set(error, code)
  return error
}

export function refusalCodeOf(error: unknown): RefusalCode | undefined {
  return codes.get(Object(error))
}

export function isRefusal(error: unknown): error is Error {
  return refusalCodeOf(error) !== undefined
}
