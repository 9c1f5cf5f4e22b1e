import { expect, test, vi } from 'vitest'
import { crashPoint, fakeEffect } from '../../../src/testing/index.ts'

test('a fake takes effect once per key, and each time without one', async () => {
  const charge = fakeEffect('charge', async (cents: number) => `paid ${cents}`)
  const results = await Promise.all([
    charge(1, { idempotencyKey: 'a' }),
    charge(2, { idempotencyKey: 'a' }),
    charge(3),
    charge(3),
  ])
  expect(results).toEqual(['paid 1', 'paid 1', 'paid 3', 'paid 3'])
  expect(charge.applied).toEqual([1, 3, 3])
})

test('a failed call has no effect, and leaves its key unused', async () => {
  const charge = fakeEffect(
    'charge',
    vi.fn<() => Promise<void>>().mockRejectedValueOnce(new Error('declined')),
  )
  await expect(charge(1, { idempotencyKey: 'a' })).rejects.toThrow('declined')
  await charge(2, { idempotencyKey: 'a' })
  expect(charge.applied).toEqual([2])
})

test('a second value, and an empty name, are refused', async () => {
  // @ts-expect-error -- it could be mistaken for a key
  await expect(fakeEffect('sms')('+1555', 'Hello')).rejects.toThrow('{ idempotencyKey')
  expect(() => fakeEffect('')).toThrow('pass a name')
})

test('crashPoint does nothing in an ordinary test', async () => {
  await expect(crashPoint('here')).resolves.toBeUndefined()
})
