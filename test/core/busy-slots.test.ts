import { expect, test } from 'vitest'
import { busySlotsOf } from '../../src/core/busy-slots.ts'

test.each([
  [3, 8, 3],
  [9, 8, 8],
  [9, 0, 9],
])('%i jobs with a concurrency of %i are shown as %i busy', (busy, concurrency, shown) => {
  expect(busySlotsOf({ busy, concurrency })).toBe(shown)
})
