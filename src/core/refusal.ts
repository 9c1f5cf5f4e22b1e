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
  | 'keyed-child'
  | 'missing-await'
  | 'missing-due'
  | 'missing-group'
  | 'missing-keep'
  | 'missing-overlap'
  | 'missing-prefix'
  | 'missing-result'
  | 'missing-scope'
  | 'missing-settled'
  | 'record-scope-in-schedule'
  | 'same-id'
  | 'timestamp-as-duration'
  | 'unnamed-follow-up'
  | 'unstorable-value'

// A getter may create a new cause each time. An aggregate may have an error for each job of a batch.
const MAX_WRAPPED = 2_000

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

/** The refusal that is this error, or one that it wraps. A handler, a library or `Promise.any` may have done that. */
export function findRefusal(error: unknown): Error | undefined {
  // The loop also visits what it adds, and each error only once.
  const errors = new Set([error])
  for (const each of errors) {
    if (isRefusal(each)) return each
    if (errors.size < MAX_WRAPPED) for (const inner of wrappedBy(each)) errors.add(inner)
  }
  return undefined
}

function wrappedBy(error: unknown): readonly unknown[] {
  try {
    if (error instanceof AggregateError) return [error.cause, ...error.errors]
    // `await using` throws a `SuppressedError`, which has these two fields.
    const { cause, error: last, suppressed } = Object(error instanceof Error ? error : undefined)
    return [cause, last, suppressed]
  } catch {
    // A proxy or getter has thrown.
    return []
  }
}
