import { expect, test, vi } from 'vitest'
import { crashPoint, fakeEffect } from '../../../src/testing/index.ts'

test('a fake takes effect once per key, and each time without one', async () => {
  const charge = fakeEffect('charge', async (cents: number) => `paid ${cents}`)
  const results = await Promise.all([charge(1, 'a'), charge(2, 'a'), charge(3), charge(3)])
  expect(results).toEqual(['paid 1', 'paid 1', 'paid 3', 'paid 3'])
  expect(charge.applied).toEqual([1, 3, 3])
})

test('a failed call has no effect, and leaves its key unused', async () => {
  const charge = fakeEffect(
    'charge',
    vi.fn<() => Promise<void>>().mockRejectedValueOnce(new Error('declined')),
  )
  await expect(charge(1, 'a')).rejects.toThrow('declined')
  await charge(2, 'a')
  expect(charge.applied).toEqual([2])
})

test('a key that is not a string, and an empty name, are refused', async () => {
  // @ts-expect-error -- the options of an SDK instead of the key
  await expect(fakeEffect('charge')(1, { key: 'a' })).rejects.toThrow('pass a string')
  expect(() => fakeEffect('')).toThrow('pass a name')
})

test('crashPoint does nothing in an ordinary test', async () => {
  await expect(crashPoint('here')).resolves.toBeUndefined()
})
