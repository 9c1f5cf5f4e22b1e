/** Whether the value is an object, which may be an array. */
export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}

/** Whether the value is an object, but not an array. */
export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return isObject(value) && !Array.isArray(value)
}

/** Whether the value is a function. Its signature cannot be checked, so the caller states it. */
export function isFunction<F = (...args: unknown[]) => unknown>(value: unknown): value is F {
  return typeof value === 'function'
}

// By tag, not by class: objects from another realm (a vm context) have other classes.
export function tagOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}
