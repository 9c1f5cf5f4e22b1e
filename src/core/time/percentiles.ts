import { sum } from '../numbers.ts'
import { COARSE_BUCKETS, DURATION_BUCKETS_MS, FINE_BUCKETS_MS } from './duration-buckets.ts'
import type { Histogram } from './duration-buckets.ts'

/**
 * Percentiles of a duration, in milliseconds. They are estimated from a histogram, and are accurate
 * to within 25%.
 */
export interface Percentiles {
  readonly p50: number
  readonly p95: number
  readonly p99: number
  /** Set if the values may be off by a large factor, because an older release used wide buckets. */
  readonly isRough?: true
}

/** Nearest-rank percentiles. Null: nothing was counted. */
export function percentilesOf(histogram: Histogram): Percentiles | null {
  const total = sum(histogram.coarse)
  if (total === 0) return null
  const at = (percent: number): Estimate => estimate(histogram, Math.ceil((total * percent) / 100))
  const [p50, p95, p99] = [at(50), at(95), at(99)]
  const isRough = p50.isRough || p95.isRough || p99.isRough
  return { p50: p50.ms, p95: p95.ms, p99: p99.ms, ...(isRough && { isRough }) }
}

interface Estimate {
  readonly ms: number
  readonly isRough: boolean
}

/** The coarse counts are complete, so they choose the coarse bucket. The fine counts choose within it. */
function estimate({ coarse, fine }: Histogram, overallRank: number): Estimate {
  const bucket = bucketAt(coarse, overallRank)
  const count = coarse[bucket] ?? 0
  const rank = overallRank - sum(coarse.slice(0, bucket))
  const within = COARSE_BUCKETS.map((parent, index) => (parent === bucket ? (fine[index] ?? 0) : 0))
  const known = sum(within)
  if (known === 0) {
    // As Prometheus does: the durations are assumed to be spread evenly.
    const lower = DURATION_BUCKETS_MS[bucket - 1] ?? 0
    const upper = DURATION_BUCKETS_MS[bucket] ?? lower
    return { ms: Math.round(lower + ((upper - lower) * rank) / count), isRough: true }
  }
  // The durations without a fine bucket may all be shorter than the others, or all longer.
  const lowestRank = rank - (count - known)
  const isCertain = lowestRank > 0 && bucketAt(within, lowestRank) === bucketAt(within, rank)
  const chosen = bucketAt(within, isCertain ? rank : (rank / count) * known)
  const minMs = (FINE_BUCKETS_MS[chosen - 1] ?? -1) + 1
  const maxMs = FINE_BUCKETS_MS[chosen]
  if (maxMs === undefined) return { ms: minMs, isRough: true }
  // The harmonic mean has the same relative error at both ends of the bucket: at most 20 %.
  return { ms: Math.round(2 / (1 / minMs + 1 / maxMs)), isRough: !isCertain }
}

/** The bucket of the `rank`th shortest duration; -1 if there are fewer. */
function bucketAt(counts: readonly number[], rank: number): number {
  let seen = 0
  return counts.findIndex((count) => (seen += count) >= rank)
}
