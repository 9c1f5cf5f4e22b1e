import { expect, test } from 'vitest'
import { bucketOf, DURATION_BUCKETS_MS } from '../../src/core/time/duration-buckets.ts'

test('the upper bound of a bucket is in it, and anything longer in the next', () => {
  for (const [bucket, upperBound] of DURATION_BUCKETS_MS.entries()) {
    expect([upperBound - 0.5, upperBound, upperBound + 0.5].map(bucketOf)).toEqual([
      bucket,
      bucket,
      bucket + 1,
    ])
  }
})

test('a duration below zero, as after a jump of the clock, is in the first bucket', () => {
  expect([-1, 0].map(bucketOf)).toEqual([0, 0])
})
