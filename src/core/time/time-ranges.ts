/** The period that a time series covers, up to now. */
export type TimeRange = '1h' | '6h' | '24h' | '7d' | '30d' | '90d'

/** The steps of a range. Each starts at a multiple of `everyMs` since 1970, and the last one is in progress. */
export interface RangeSteps {
  readonly everyMs: number
  readonly steps: number
}

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

export const TIME_RANGES: readonly TimeRange[] = ['1h', '6h', '24h', '7d', '30d', '90d']

/** The lengths are keys of the table `time_series`. Rollups by minute reach back 24 hours, and those by hour 90 days. */
export const RANGE_STEPS: Readonly<Record<TimeRange, RangeSteps>> = {
  '1h': { everyMs: MINUTE_MS, steps: 60 },
  '6h': { everyMs: 5 * MINUTE_MS, steps: 72 },
  '24h': { everyMs: 15 * MINUTE_MS, steps: 96 },
  '7d': { everyMs: 2 * HOUR_MS, steps: 84 },
  '30d': { everyMs: 6 * HOUR_MS, steps: 120 },
  '90d': { everyMs: 24 * HOUR_MS, steps: 90 },
}

/** When the first step begins, if the last one contains `now`. */
export function firstStepAt({ everyMs, steps }: RangeSteps, now: number): number {
  return (Math.floor(now / everyMs) + 1 - steps) * everyMs
}
