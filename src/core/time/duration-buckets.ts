/**
 * A histogram of durations: 16 buckets plus an overflow bucket. Counts can be summed, so percentiles
 * can be computed for any time range. The Prometheus histograms use the same buckets.
 */

const SECOND_MS = 1_000

/** The upper bound of each bucket, in milliseconds. */
export const DURATION_BUCKETS_MS: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 900, 3_600,
].map((seconds) => seconds * SECOND_MS)

/** How many counts a histogram has. The last one has no upper bound. */
export const BUCKET_COUNT: number = DURATION_BUCKETS_MS.length + 1

/**
 * The index of the bucket of a duration. This runs twice for every job, so short durations use a
 * lookup table.
 */
export function bucketOf(milliseconds: number): number {
  return milliseconds <= SECOND_MS && milliseconds >= 0
    ? (SHORT_BUCKET_INDEXES[Math.ceil(milliseconds)] ?? 0)
    : searchBucket(milliseconds)
}

function searchBucket(milliseconds: number): number {
  let bucket = 0
  while (milliseconds > (DURATION_BUCKETS_MS[bucket] ?? Number.POSITIVE_INFINITY)) bucket += 1
  return bucket
}

/** The buckets of 0 to 1 000 whole milliseconds. */
const SHORT_BUCKET_INDEXES: Uint8Array = Uint8Array.from(
  { length: SECOND_MS + 1 },
  (_value, milliseconds) => searchBucket(milliseconds),
)

/** In milliseconds: half of the jobs took at most `p50`. */
export interface Percentiles {
  readonly p50: number
  readonly p95: number
  readonly p99: number
}

/** Estimated as Prometheus does: within a bucket the durations are spread evenly. Null: nothing was counted. */
export function percentilesOf(counts: readonly number[]): Percentiles | null {
  const total = counts.reduce((sum, count) => sum + count, 0)
  if (total === 0) return null
  const at = (quantile: number): number => durationAt(counts, total * quantile)
  return { p50: at(0.5), p95: at(0.95), p99: at(0.99) }
}

function durationAt(counts: readonly number[], rank: number): number {
  let before = 0
  for (const [bucket, count] of counts.entries()) {
    const lower = DURATION_BUCKETS_MS[bucket - 1] ?? 0
    const upper = DURATION_BUCKETS_MS[bucket] ?? lower
    if (count > 0 && before + count >= rank) {
      return Math.round(lower + ((upper - lower) * (rank - before)) / count)
    }
    before += count
  }
  return DURATION_BUCKETS_MS.at(-1) ?? 0
}
