import type { DurationInput } from '../time/duration.ts'

/**
 * A rate limit: how many runs may start per period. With the `cost` option, it counts costs instead
 * of runs.
 *
 * @example
 * ```ts
 * import type { Rate } from 'millrace'
 *
 * const rate: Rate = { limit: 600, per: '1m' }
 * ```
 */
export interface Rate {
  /** The number of runs (or the total cost) per period: an integer from 1 to 10⁹. */
  limit: number
  /** The length of the period, from 100 ms to one day. */
  per: DurationInput
  /**
   * How many runs may start together after an idle period, at most `limit`. A period can then have
   * up to `limit + burst - 1` starts. Default: starts are spread evenly, and no period has more
   * than `limit`.
   */
  burst?: number | undefined
}

/**
 * One of several rates, which counts either runs or their cost.
 *
 * @example
 * ```ts
 * import type { CountedRate } from 'millrace'
 *
 * const rates: CountedRate[] = [
 *   { limit: 500, per: '1m', counts: 'runs' },
 *   { limit: 90_000, per: '1m', counts: 'cost' },
 * ]
 * ```
 */
export interface CountedRate extends Rate {
  /** With `'cost'`, each run counts as its job's `cost`. With `'runs'`, each counts as 1. */
  counts: 'runs' | 'cost'
}
