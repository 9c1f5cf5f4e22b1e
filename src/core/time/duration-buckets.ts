/**
 * Counts of durations in 16 buckets and one for all longer ones, so that percentiles of any time can be
 * computed from sums. The buckets are those of the histograms for Prometheus.
 */

const SECOND = 1_000

/** The upper bound of each bucket, in milliseconds. */
export const DURATION_BUCKETS: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 900, 3_600,
].map((seconds) => seconds * SECOND)

/** How many counts a histogram has. The last one has no upper bound. */
export const BUCKET_COUNT: number = DURATION_BUCKETS.length + 1

/**
 * The index of the bucket of a duration. This runs twice for every job, so short durations use a
 * lookup table.
 */
export function bucketOf(milliseconds: number): number {
  return milliseconds <= SECOND && milliseconds >= 0
    ? (SHORT_BUCKET_INDEXES[Math.ceil(milliseconds)] ?? 0)
    : searchBucket(milliseconds)
}

function searchBucket(milliseconds: number): number {
  let bucket = 0
  while (milliseconds > (DURATION_BUCKETS[bucket] ?? Number.POSITIVE_INFINITY)) bucket += 1
  return bucket
}

/** The buckets of 0 to 1 000 whole milliseconds. */
const SHORT_BUCKET_INDEXES: Uint8Array = Uint8Array.from(
  { length: SECOND + 1 },
  (_each, milliseconds) => searchBucket(milliseconds),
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
  const at = (share: number): number => durationAt(counts, total * share)
  return { p50: at(0.5), p95: at(0.95), p99: at(0.99) }
}

function durationAt(counts: readonly number[], rank: number): number {
  let before = 0
  for (const [bucket, count] of counts.entries()) {
    const lower = DURATION_BUCKETS[bucket - 1] ?? 0
    const upper = DURATION_BUCKETS[bucket] ?? lower
    if (count > 0 && before + count >= rank) {
      return Math.round(lower + ((upper - lower) * (rank - before)) / count)
    }
    before += count
  }
  return DURATION_BUCKETS.at(-1) ?? 0
}
