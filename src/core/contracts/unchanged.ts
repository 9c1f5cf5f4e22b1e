/**
 * A hidden option of idempotent methods whose result does not say whether they had an effect: a function that they call if
 * they had none. The dashboard needs that for its notices and the audit log. Registered, like `CLIENT_CONTEXT`.
 */
const ON_UNCHANGED: unique symbol = Symbol.for('millrace.on-unchanged')

/** Undefined unless the call comes from `trackChange`. */
export function onUnchangedOf(options: unknown): (() => void) | undefined {
  return Reflect.get(Object(options), ON_UNCHANGED)
}

/** `call` adds `hidden` to the options of such a method. `applied` is 0 if the method had no effect, and otherwise 1. */
export async function trackChange<T>(
  call: (hidden: object) => Promise<T>,
): Promise<{ readonly result: T; readonly applied: number }> {
  let applied = 1
  const result = await call({ [ON_UNCHANGED]: () => (applied = 0) })
  return { result, applied }
}
