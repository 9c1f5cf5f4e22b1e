export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

/** The nearest-rank percentile, with `fraction` from 0 to 1. Returns 0 if there are no values. */
export function percentile(values: readonly number[], fraction: number): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.max(0, Math.ceil(fraction * sorted.length) - 1)] ?? 0
}

let grouped: Intl.NumberFormat | undefined

/** `2,704`. */
export function formatNumber(value: number): string {
  // Creating the format loads locale data, which would slow down every import of the package.
  grouped ??= new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 })
  return grouped.format(value)
}
