import { expect, test } from 'vitest'
import { boundOf, createSearchMethod } from '../../../src/worker/claim/discovery/search-method.ts'

/** The number of sweeps in 100 searches. */
function sweeps(ms: { seek: number; sweep: number }, method = createSearchMethod()): number {
  let count = 0
  for (let search = 0; search < 100; search += 1) {
    if (method.isSweep) count += 1
    method.record(method.isSweep ? ms.sweep : ms.seek, 2)
  }
  return count
}

test.each([
  { seek: 800, sweep: 15, expected: 99 },
  { seek: 30, sweep: 900, expected: 1 },
  { seek: 100, sweep: 400, expected: 3 },
])('at $seek ms a seek and $sweep ms a sweep, $expected of 100 searches sweep', (row) => {
  expect(sweeps(row)).toBe(row.expected)
})

test('a worker returns to sweeps when they have become cheap again', () => {
  const method = createSearchMethod()
  sweeps({ seek: 100, sweep: 400 }, method)
  expect(sweeps({ seek: 100, sweep: 5 }, method)).toBeGreaterThan(50)
})

test('a slow search through few groups starts no sweep', () => {
  const method = createSearchMethod()
  expect([method.record(500, 1), method.isSweep]).toEqual([500, false])
})

test('a sweep that timed out is not repeated soon', () => {
  const method = createSearchMethod()
  method.record(100, 2)
  method.recordFailure(20_000)
  expect(sweeps({ seek: 100, sweep: 20_000 }, method)).toBe(0)
})

test('the bound of a prefix follows all its names', () => {
  expect(['mail', 'a-😀', 'a\u007F', 'é', ''].map(boundOf)).toEqual(['maim', 'a.', 'b', null, null])
})
