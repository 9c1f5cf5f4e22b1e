import { expect, test } from 'vitest'
import { median } from '../../bench/median.ts'

test('the median of an even number of values is the mean of the two in the middle', () => {
  expect(median([4, 1, 3, 2])).toBe(2.5)
})
