import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { percentile } from '../../src/core/numbers.ts'
import {
  COARSE_BUCKETS,
  DURATION_BUCKETS_MS,
  FINE_BUCKET_COUNT,
  FINE_BUCKETS_MS,
  fineBucketOf,
  increase,
  packHistogram,
  PACKING_FACTOR,
  readHistogram,
} from '../../src/core/time/duration-buckets.ts'
import { percentilesOf } from '../../src/core/time/percentiles.ts'
import type { Percentiles } from '../../src/core/time/percentiles.ts'

const coarseBucketOf = (ms: number): number | undefined => COARSE_BUCKETS[fineBucketOf(ms)]

function pack(durations: readonly number[]): ReturnType<typeof packHistogram> {
  const counts = Array.from({ length: FINE_BUCKET_COUNT }, () => 0)
  for (const ms of durations) increase(counts, fineBucketOf(ms), 1)
  return packHistogram(counts)
}

/** The percentiles of stored durations. `older` are those that an older release counted. */
function estimate(durations: readonly number[], older: readonly number[] = []): Percentiles | null {
  const { coarse, fine } = pack(durations)
  const histogram = readHistogram(pack(older).coarse.join(','), null)
  return percentilesOf(readHistogram(coarse.join(','), fine, histogram))
}

/** The names of the percentiles that are more than 25 % off. */
function tooFar(found: Percentiles | null, durations: readonly number[]): readonly string[] {
  return ([50, 95, 99] as const).flatMap((percent) => {
    const truth = percentile(durations, percent / 100)
    const isClose = Math.abs((found?.[`p${percent}`] ?? NaN) - truth) <= truth / 4
    return isClose ? [] : `p${percent}`
  })
}

// From 0 ms to three days, and the durations at the bounds, where the error is largest.
const duration = fc.oneof(
  fc.integer({ min: -100, max: 2_800 }).map((power) => Math.floor(2 ** (power / 100))),
  fc.constantFrom(...FINE_BUCKETS_MS.slice(0, -1).flatMap((bound) => [bound, bound + 1])),
)
const distribution = fc
  .array(fc.tuple(duration, fc.integer({ min: 1, max: 40 })), { minLength: 1, maxLength: 12 })
  .map((modes) => modes.flatMap(([ms, count]) => Array.from({ length: count }, () => ms)))

test('the upper bound of a coarse bucket is in it, and anything longer in the next', () => {
  for (const [bucket, upperBound] of DURATION_BUCKETS_MS.entries()) {
    expect([upperBound - 0.5, upperBound, upperBound + 0.5].map(coarseBucketOf)).toEqual([
      bucket,
      bucket,
      bucket + 1,
    ])
  }
})

test('a duration below zero, as after a jump of the clock, is in the first bucket', () => {
  expect([-1, 0].map(fineBucketOf)).toEqual([0, 0])
})

test('the stored form of a histogram does not change', () => {
  expect(FINE_BUCKET_COUNT).toBeLessThanOrEqual(PACKING_FACTOR)
  expect(pack([0, 20, 20, 1_050, 3_600_000, Infinity]).fine).toBe('100,209,121,143,167')
})

test('percentiles are within 25 % of the truth at both ends of every bucket', () => {
  for (const bound of FINE_BUCKETS_MS)
    for (const ms of [bound, bound + 1])
      expect(tooFar(estimate([ms]), [ms]), `${ms} ms`).toEqual([])
})

test(
  'percentiles are within 25 % of the truth for any distribution',
  { tags: ['slow'] },
  async () => {
    const property = fc.property(distribution, (durations) => {
      const found = estimate(durations)
      expect(tooFar(found, durations)).toEqual([])
      expect(found?.isRough).toBeUndefined()
    })
    await fc.assert(property, { seed: 1_050, numRuns: 1_000 })
  },
)

test(
  'beside counts of an older release, percentiles are within 25 % or marked as rough',
  { tags: ['slow'] },
  async () => {
    const property = fc.property(distribution, distribution, (durations, older) => {
      const found = estimate(durations, older.slice(0, 5))
      const wrong = tooFar(found, [...durations, ...older.slice(0, 5)])
      expect(found?.isRough === true ? [] : wrong).toEqual([])
    })
    await fc.assert(property, { seed: 1_050, numRuns: 1_000 })
  },
)

test('percentiles are rough only if the counts of an older release could change them', () => {
  const many = Array.from({ length: 1_000 }, () => 1_050)
  expect(estimate([], many)).toEqual({ p50: 1_750, p95: 2_425, p99: 2_485, isRough: true })
  expect(estimate(many, [2_400])).toEqual({ p50: 1_112, p95: 1_112, p99: 1_112 })
  expect(estimate([])).toBeNull()
})
