/** Like `instanceof`, which throws for some proxies: those are false here. */
export function isInstance(
  value: unknown,
  type: abstract new (...values: never[]) => unknown,
): boolean {
  try {
    return value instanceof type
  } catch {
    return false
  }
}
