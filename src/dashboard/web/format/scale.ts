/** The top of a scale that starts at 0: the next 1, 2, 3, 4, 5 or 8 times a power of ten. */
export function topOf(values: readonly number[]): number {
  const largest = values.reduce((max, value) => Math.max(max, value), 0)
  if (largest <= 5) return Math.max(1, Math.ceil(largest))
  const power = 10 ** Math.floor(Math.log10(largest))
  const step = [1, 2, 3, 4, 5, 8, 10].find((step) => step * power >= largest) ?? 10
  return step * power
}
