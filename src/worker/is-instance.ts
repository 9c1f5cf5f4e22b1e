/** Like `instanceof`, which throws for some proxies: those are false here. */
export function isInstance<T>(
  value: unknown,
  type: abstract new (...values: never[]) => T,
): value is T {
  try {
    return value instanceof type
  } catch {
    return false
  }
}
