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

const parse = (fields: object): unknown =>
  parseLimitFields({ ...toLimitFields(), ...fields }, 'Whole queue')

test('a form that was not edited gives the same limits', () => {
  const rate = { limit: 9, per: 90_000, burst: 2 }
  for (const limits of [{}, { concurrency: 5, rate }, { concurrency: null, rate: null }])
    expect(parse(toLimitFields(limits))).toEqual(limits)
})

test('limits can be entered as the page prints them', () => {
  for (const per of [250, 1_000, 60_000, 90_000, 600_000, 3_600_000, 86_400_000]) {
    for (const rate of [{ limit: 5, per }, { limit: 1_500, per, burst: 1_200 }, null])
      expect(parse({ rate: limitsText({ rate }) })).toEqual({ rate })
  }
  for (const concurrency of [1_500, null])
    expect(parse({ concurrency: limitsText({ concurrency }) })).toEqual({ concurrency })
})

test.each([
  ['5/s', 1_000],
  [' 5 / 30000', 30_000],
  ['5/1h30m', 5_400_000],
  ['5 Per 2 Minutes', 120_000],
])('the rate "%s" has a period of %i ms', (rate, per) => {
  expect(parse({ rate })).toEqual({ rate: { limit: 5, per } })
})

test.each([
  [{ concurrency: '0' }, 'Whole queue: Concurrency “0” is not valid. To run no jobs, close'],
  [{ concurrency: '1e999' }, 'Enter a whole number from 1 to 10,000, or none.'],
  [{ rate: '100' }, 'Rate “100” is not valid. Enter a whole number and a period'],
  [{ rate: '1,5/s' }, 'such as 5 per min'],
  [{ rate: 'none/1m' }, 'such as 5 per min'],
  [{ rate: '5 per month' }, 'such as 5 per min'],
  [{ rate: '5/60' }, 'Enter a period from 100 ms to 1 day, with its unit.'],
  [{ burst: '5' }, 'Burst “5” is not valid. Enter a rate too'],
  [{ rate: '5/s', burst: '6' }, 'from 1 to 5, the number of the rate.'],
])('the fields %j are rejected in the words of the dialog', (fields, message) => {
  expect(() => parse(fields)).toThrow(message)
})
