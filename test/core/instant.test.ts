import { expect, test } from 'vitest'
import { checkInstant } from '../../src/core/time/instant.ts'
import { InvalidOptionError } from '../../src/errors.ts'

test('an instant is a Date, in epoch milliseconds', () => {
  expect(checkInstant('at', new Date(1_234))).toBe(1_234)
})

test('an invalid Date is an error that names the option', () => {
  expect(() => checkInstant('at', new Date('soon'))).toThrow('option "at" got "Invalid Date"')
})

test.each([['2026-01-01'], [0], [null], [{}]])('%j is not an instant', (value) => {
  expect(() => checkInstant('at', value)).toThrow(InvalidOptionError)
})
