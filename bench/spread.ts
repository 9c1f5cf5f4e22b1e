/** The lowest and the highest value of the rounds of one measurement. */
export interface Spread {
  readonly min: number
  readonly max: number
}

// Noise changes a figure by about a third. A wider spread has a cause, such as missing statistics.
const MAX_SPREAD = 2

export function spreadOf(values: readonly number[]): Spread | null {
  return values.length < 2 ? null : { min: Math.min(...values), max: Math.max(...values) }
}

/** The failure of a measurement whose rounds differ too widely for their median to mean something, or none. */
export function spreadFailures(what: string, values: readonly number[]): readonly string[] {
  const spread = spreadOf(values)
  if (spread === null || spread.max <= spread.min * MAX_SPREAD) return []
  const rounds = values.map((value) => Number(value.toPrecision(3))).join(', ')
  return [
    `${what}: the rounds differ by more than a factor of ${MAX_SPREAD} (${rounds}). Check its settings, and repeat the run on a quiet machine`,
  ]
}
