import { describe, expect, test } from 'vitest'
import { beforeOption, instantOption } from '../../src/cli/input/values.ts'
import { queryParameters } from '../../src/dashboard/parameters.ts'

const readers = {
  'an option': (text: string) => instantOption('--at', text),
  'streams trim': beforeOption,
  "the dashboard's API": (at: string) => queryParameters(new URLSearchParams({ at })).time('at'),
}

describe.each(Object.entries(readers))('%s', (_name, read) => {
  test.each([
    '2040-01-05T08:00Z',
    '2040-01-05T09:00:00+01:00',
    '2040-01-05 09:00:00+01',
    ' 2040-01-05 09:00:00+01',
    '2040-01-05T09:00:00+0100',
    '2040-01-05 09:00:00 +0100',
    '2040-01-05 13:30:00.000999+05:30',
    '2040-01-05 08:53:28+00:53:28',
    '2040-01-05 07:15:30-00:44:30',
    '2040-01-04 23:00:00-09',
  ])('reads %s', (text) => {
    expect(read(text)).toEqual(new Date('2040-01-05T08:00:00Z'))
  })

  test.each([
    '2040-01-05 09:00:00',
    '2040-01-05 09:00:00 IST',
    '2040-01-05 09:00:00 01',
    '2040-01-05 09:00:00+1',
    '2040-01-05 09:00:00+010',
    '2040-01-05 09:00:00+24',
    '2040-01-05 09:00:00+01:60',
    '2040-01-05 09:00:00+01 BC',
    '2040-01-05 25:00:00+01',
    '2040-02-31 09:00:00+01',
    '2040-13-01 09:00:00+01',
    '01/05/2040 09:00 +0100',
  ])('refuses %s', (text) => {
    expect(() => read(text)).toThrow(text)
  })
})

test('a date alone means midnight UTC on the command line, and is refused by the API', () => {
  expect(instantOption('--at', '2040-01-05')).toEqual(new Date('2040-01-05T00:00:00Z'))
  expect(() => instantOption('--at', '2040-02-31')).toThrow('got "2040-02-31": the month')
  expect(() => readers["the dashboard's API"]('2040-01-05')).toThrow('with a time zone')
})
