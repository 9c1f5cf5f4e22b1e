/**
 * Histograms of durations. Counts can be summed, so percentiles can be computed for any time range.
 *
 * The 17 coarse buckets are those of Prometheus and of the columns `run_times` and `waits`. They are too wide for
 * percentiles, so each is divided into fine buckets. Both sets of bounds are stored data, and must never change.
 */

const SECOND_MS = 1_000

/** The upper bound of each coarse bucket, in milliseconds. */
export const DURATION_BUCKETS_MS: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 900, 3_600,
].map((seconds) => seconds * SECOND_MS)

/** How many counts a coarse histogram has. The last one has no upper bound. */
export const BUCKET_COUNT: number = DURATION_BUCKETS_MS.length + 1

const SHORT_BUCKETS_MS = [
  0, 1, 2, 3, 5, 7, 10, 14, 19, 25, 35, 50, 70, 100, 140, 190, 250, 350, 500, 700,
]

/** The upper bound of each fine bucket, up to a year. None is more than 1.5 times the shortest duration in its bucket. */
export const FINE_BUCKETS_MS: readonly number[] = [
  ...SHORT_BUCKETS_MS,
  ...[1, 1.25, 1.75, 2.5, 3.5, 5, 7, 10, 14.5, 21, 30, 42].map((seconds) => seconds * SECOND_MS),
  ...[1, 1.5, 2.25, 3.375, 5, 7.25, 10.5, 15, 21, 30, 42].map((minutes) => minutes * 60_000),
  ...Array.from({ length: 24 }, (_each, index) => Math.floor(3_600_000 * 1.5 ** index)),
]

/** How many counts a fine histogram has. The last one has no upper bound. */
export const FINE_BUCKET_COUNT: number = FINE_BUCKETS_MS.length + 1

/**
 * The index of the fine bucket of a duration. This runs twice for every job, so short durations use a
 * lookup table.
 */
export function fineBucketOf(milliseconds: number): number {
  return milliseconds > SECOND_MS
    ? searchBucket(FINE_BUCKETS_MS, milliseconds)
    : (SHORT_BUCKET_INDEXES[milliseconds > 0 ? Math.ceil(milliseconds) : 0] ?? 0)
}

function searchBucket(bounds: readonly number[], milliseconds: number): number {
  let low = 0
  let high = bounds.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (milliseconds > (bounds[middle] ?? 0)) low = middle + 1
    else high = middle
  }
  return low
}

/** The fine buckets of 0 to 1 000 whole milliseconds. */
const SHORT_BUCKET_INDEXES: Uint8Array = Uint8Array.from(
  { length: SECOND_MS + 1 },
  (_value, milliseconds) => searchBucket(FINE_BUCKETS_MS, milliseconds),
)

/** For each fine bucket, the coarse one that contains it. */
export const COARSE_BUCKETS: readonly number[] = [...FINE_BUCKETS_MS, Infinity].map((bound) =>
  searchBucket(DURATION_BUCKETS_MS, bound),
)

/** Most fine buckets are empty, so only the others are stored, each as its count times this, plus its index. */
export const PACKING_FACTOR = 100

/** The two stored forms of a fine histogram. `'307,1208'` has 3 durations in bucket 7, and 12 in bucket 8. */
export function packHistogram(fine: Iterable<number | undefined>): {
  coarse: number[]
  fine: string
} {
  const coarse = Array.from({ length: BUCKET_COUNT }, () => 0)
  const entries: number[] = []
  for (const [bucket, count = 0] of [...fine].entries()) {
    if (count === 0) continue
    increase(coarse, COARSE_BUCKETS[bucket] ?? 0, count)
    entries.push(count * PACKING_FACTOR + bucket)
  }
  return { coarse, fine: entries.join(',') }
}

/** Durations as they were read. `fine` lacks those that an older release counted or summed. */
export interface Histogram {
  readonly coarse: number[]
  readonly fine: number[]
}

/** Adds the texts that a statement returned to a histogram, by default to an empty one. */
export function readHistogram(
  coarse: string | null,
  fine: string | null,
  histogram: Histogram = { coarse: [], fine: [] },
): Histogram {
  for (const [bucket, count] of parseCounts(coarse).entries())
    increase(histogram.coarse, bucket, count)
  for (const entry of parseCounts(fine))
    increase(histogram.fine, entry % PACKING_FACTOR, Math.floor(entry / PACKING_FACTOR))
  return histogram
}

/** Reads numbers that are separated by commas. */
export function parseCounts(text: string | null): readonly number[] {
  return text === null || text === '' ? [] : text.split(',').map(Number)
}

export function increase(counts: number[], index: number, by: number): void {
  counts[index] = (counts[index] ?? 0) + by
}
