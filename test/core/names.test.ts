import { describe, expect, test } from 'vitest'
import { checkKey, checkName } from '../../src/core/names.ts'
import { checkOptions } from '../../src/core/options.ts'
import { InvalidNameError, InvalidOptionError } from '../../src/errors.ts'

test.each([
  'mail',
  'two words',
  'ünïcödé 😀',
  'a',
  'x'.repeat(200),
  '€'.repeat(66),
  'millrace',
  '"',
])('%j is a name', (name) => {
  expect(checkName('queue', name)).toBe(name)
})

test.each([
  ['', 'it is blank'],
  [' \t\n', 'it is blank'],
  ['\u2003', 'it is blank'],
  ['x'.repeat(201), '201 bytes in UTF-8, at most 200'],
  ['€'.repeat(67), '201 bytes'],
  ['a\u0000b', 'U+0000'],
  ['a\uD800', 'half of a surrogate pair'],
  ['millrace.internal', 'reserved for Millrace'],
  [7, 'expected a string'],
  [null, 'expected a string'],
  [Symbol('x'), 'expected a string'],
])('%j is rejected as a name, and the error says why', (name, why) => {
  expect(() => checkName('queue', name)).toThrow(InvalidNameError)
  expect(() => checkName('queue', name)).toThrow('cannot be a queue')
  expect(() => checkName('queue', name)).toThrow(why)
})

describe('a key', () => {
  test.each([' ', 'millrace.x', 'k'.repeat(1_000)])('may be %j', (key) => {
    expect(checkKey('dedup key', key)).toBe(key)
  })

  test.each(['', 'k'.repeat(1_001), '\u0000', '\uDC00', 5])('may not be %j', (key) => {
    expect(() => checkKey('dedup key', key)).toThrow(InvalidNameError)
  })
})

describe('checkOptions', () => {
  const known = ['queue', 'priority', 'retry', 'timeout', 'delay', 'at', 'keep', 'id', 'dedup']

  test('returns its argument if all options are known', () => {
    const options = { queue: 'mail', at: undefined }
    expect(checkOptions('enqueue()', options, known)).toBe(options)
  })

  test.each([
    ['priorty', 'Did you mean priority?'],
    ['Queue', 'Did you mean queue?'],
    ['timeOut', 'Did you mean timeout?'],
    ['attempts', 'Use retry.failures.'],
    ['retryLimit', 'Use retry.failures.'],
    ['maxAttempts', 'Use retry.failures.'],
    ['backoff', 'Use retry.backoff.'],
    ['startAfter', 'Use delay or at.'],
    ['runAt', 'Use at.'],
    ['expireInSeconds', 'Use timeout.'],
    ['jobKey', 'Use dedup.'],
    ['singletonKey', 'Use dedup.'],
    ['queueName', 'Use queue.'],
    ['jobId', 'Use dedup.'],
    ['removeOnComplete', 'Use keep.completed.'],
    ['toString', 'Valid options: queue, priority'],
    ['wholly different', 'Valid options: queue, priority'],
  ])('rejects the unknown option %s: %s', (option, suggestion) => {
    const check = (): unknown => checkOptions('enqueue()', { [option]: 1 }, known)
    expect(check).toThrow(InvalidOptionError)
    expect(check).toThrow(`option "${option}" got 1: enqueue() has no such option. ${suggestion}`)
  })

  test('never suggests an option that does not exist there', () => {
    expect(() => checkOptions('retry', { jobKey: 1 }, ['failures', 'backoff'])).toThrow(
      'Valid options: failures, backoff.',
    )
  })

  test('knows the option names of other libraries in nested options too', () => {
    expect(() => checkOptions('retry', { attempts: 3 }, ['failures', 'backoff'])).toThrow(
      'Use failures.',
    )
  })

  test.each([[undefined], [null], [5], ['x'], [[]]])(
    'rejects %j in place of options',
    (options) => {
      expect(() => checkOptions('retry', options, ['failures'])).toThrow(
        'an object with the options: failures',
      )
    },
  )
})
