import { expect, test } from 'vitest'
import {
  limitsText,
  parseLimitFields,
  toLimitFields,
} from '../../../src/dashboard/web/format/limits.ts'

test.each([
  [{}, ''],
  [{ concurrency: 1_500, rate: { limit: 600, per: 60_000 } }, '1,500 at once, 600 per min'],
  [{ rate: { limit: 5, per: 600_000, burst: 2 } }, '5 per 10 min, burst 2'],
  [{ rate: { limit: 5, per: 90_000 } }, '5 per 90 s'],
  [{ rate: { limit: 5, per: 250 } }, '5 per 250 ms'],
  [{ rate: { limit: 5, per: 86_400_000 } }, '5 per day'],
  [{ concurrency: null, rate: null }, 'any number at once, any rate'],
])('the limits %j read "%s"', (limits, text) => {
  expect(limitsText(limits)).toBe(text)
})

test('a form that was not edited gives the same limits', () => {
  for (const limits of [{}, { concurrency: 5 }, { concurrency: null, rate: null }])
    expect(parseLimitFields(toLimitFields(limits))).toEqual(limits)
  expect(parseLimitFields(toLimitFields({ rate: { limit: 9, per: 90_000, burst: 2 } }))).toEqual({
    rate: { limit: 9, per: '90s', burst: 2 },
  })
})

test('a period without a number is one unit, as on the command line', () => {
  expect(parseLimitFields({ ...toLimitFields(), rate: '35/s' })).toEqual({
    rate: { limit: 35, per: '1s' },
  })
})

test('a period without a unit is in milliseconds, as in the library', () => {
  expect(parseLimitFields({ ...toLimitFields(), rate: ' 5 / 30000' })).toEqual({
    rate: { limit: 5, per: 30_000 },
  })
})

test.each([
  [{ concurrency: 'ten' }, { concurrency: 'ten' }],
  [{ concurrency: '1e999' }, { concurrency: '1e999' }],
  [{ rate: '100' }, { rate: { limit: 100, per: '' } }],
  [{ rate: 'none/1m' }, { rate: { limit: null, per: '1m' } }],
  [{ burst: '5' }, { rate: { per: '', burst: 5 } }],
])('the invalid fields %j reach the server, and never mean "no limit"', (fields, limits) => {
  expect(parseLimitFields({ ...toLimitFields(), ...fields })).toEqual(limits)
})
