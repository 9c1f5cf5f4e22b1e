const FALSE_TEXT = /^(false|f|no|n|off|0|)$/i

/**
 * Reads a boolean option that was released without a check, so that `1` and `'true'` must keep
 * working. A string such as `'false'`, from a query or the environment, is truthy but means false.
 */
export function coerceBoolean(value: unknown): boolean {
  return typeof value === 'string' ? !FALSE_TEXT.test(value.trim()) : Boolean(value)
}
