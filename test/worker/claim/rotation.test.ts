import { array, assert, integer, property, record } from 'fast-check'
import { expect, test } from 'vitest'
import { reserveSlots } from '../../../src/worker/claim/plan/fairness.ts'

test('three priorities that always have jobs share sixteen slots 12 : 3 : 1', () => {
  expect(reserveSlots({ filled: 0, free: 16, ratio: 4, ranks: 3 })).toEqual([
    [1, 2, 3, 5, 6, 7, 9, 10, 11, 13, 14, 15],
    [4, 8, 12],
    [16],
  ])
})

test('where only one priority has jobs, or there is one slot before the first turn, the highest priority gets all', () => {
  expect(reserveSlots({ filled: 3, free: 3, ratio: 4, ranks: 1 })).toEqual([[1, 2, 3]])
  expect(reserveSlots({ filled: 0, free: 1, ratio: 4, ranks: 3 })).toEqual([[1], [], []])
  expect(reserveSlots({ filled: 0, free: 0, ratio: 4, ranks: 2 })).toEqual([[], []])
})

test('however many slots are free at a time, each turn is given once, and shares are exact over every period', async () => {
  const setting = record({
    ratio: integer({ min: 2, max: 6 }),
    ranks: integer({ min: 1, max: 4 }),
    windows: array(integer({ min: 0, max: 40 }), { maxLength: 60 }),
  })
  await assert(
    property(setting, ({ ratio, ranks, windows }) => {
      const shares = Array.from({ length: ranks }, () => 0)
      let filled = 0
      for (const free of windows) {
        const reserved = reserveSlots({ filled, free, ratio, ranks })
        expect(reserved.flat().toSorted((a, b) => a - b)).toEqual(upTo(free))
        for (const [rank, own] of reserved.entries())
          shares[rank] = (shares[rank] ?? 0) + own.length
        filled += free
      }
      // The k-th rank has every r^k-th slot except those of later ranks: exactly, not
      // approximately.
      const reserved = (rank: number): number =>
        rank < ranks ? Math.floor(filled / ratio ** rank) : 0
      expect(shares).toEqual(shares.map((_, rank) => reserved(rank) - reserved(rank + 1)))
    }),
  )
})

test('the shares of k priorities converge to those of the ratio', async () => {
  await assert(
    property(integer({ min: 2, max: 5 }), integer({ min: 2, max: 4 }), (ratio, ranks) => {
      const free = ratio ** (ranks - 1) * 50
      const reserved = reserveSlots({ filled: 0, free, ratio, ranks })
      const last = ranks - 1
      for (const [rank, own] of reserved.entries()) {
        const share = rank === last ? 1 / ratio ** last : (ratio - 1) / ratio ** (rank + 1)
        expect(own.length / free).toBeCloseTo(share, 10)
      }
    }),
  )
})

test('the lowest of ten priorities gets its turn, also at a ratio whose powers are too large for a number', () => {
  const ranks = 10
  const turn = 4 ** 9
  expect(reserveSlots({ filled: turn - 1, free: 1, ratio: 4, ranks }).at(-1)).toEqual([1])
  expect(reserveSlots({ filled: turn * 3 - 1, free: 2, ratio: 4, ranks }).at(-1)).toEqual([1])
  const large = reserveSlots({ filled: 0, free: 1_000, ratio: 1_000, ranks })
  expect(large.map((own) => own.length)).toEqual([999, 1, 0, 0, 0, 0, 0, 0, 0, 0])
})

function upTo(count: number): readonly number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}
