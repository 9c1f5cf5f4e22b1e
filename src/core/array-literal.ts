/**
 * Formats strings as an array literal for `text[]`. PostgreSQL cannot store U+0000, so a string
 * that contains it can match nothing and is left out.
 */
export function toArrayLiteral(values: readonly string[]): string {
  const quoted = values.map((text) => `"${text.replaceAll(/["\\]/g, String.raw`\$&`)}"`)
  return `{${quoted.filter((text) => !text.includes('\u0000')).join(',')}}`
}

/** The same for values that need no quotes, such as ids and numbers. */
export function toPlainArrayLiteral(values: readonly (string | number)[]): string {
  return `{${values.join(',')}}`
}
