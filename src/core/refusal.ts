/** The mistakes for which a run is refused, so that its job waits until someone continues it (ADR 77). */
export type RefusalCode =
  | 'ambiguous-cron'
  | 'ambiguous-timezone'
  | 'checkpoint-in-emitting-step'
  | 'enqueue-outside-transaction'
  | 'expires-before-due'
  | 'follow-up-before-wait'
  | 'id-of-other-kind'
  | 'isolation-lowered'
  | 'key-of-other-group'
  | 'missing-await'
  | 'missing-due'
  | 'missing-group'
  | 'missing-prefix'
  | 'missing-result'
  | 'missing-scope'
  | 'missing-settled'
  | 'same-id'
  | 'timestamp-as-duration'
  | 'unnamed-follow-up'
  | 'unstorable-value'

const MAX_CAUSES = 5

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

/** The refusal that is this error or one of its causes. A handler or library may have wrapped it. */
export function findRefusal(error: unknown, depth: number = MAX_CAUSES): Error | undefined {
  if (isRefusal(error)) return error
  try {
    return depth > 0 && error instanceof Error ? findRefusal(error.cause, depth - 1) : undefined
  } catch {
    // A proxy or getter has thrown.
    return undefined
  }
}
