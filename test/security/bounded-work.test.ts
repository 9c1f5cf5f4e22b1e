// @module-tag slow
import { expect, test } from 'vitest'
import { checkOptions } from '../../src/core/options.ts'
import { checkDuration } from '../../src/core/time/duration.ts'
import { encodeJson } from '../../src/core/json.ts'
import { checkKey, checkName } from '../../src/core/names.ts'
import { recordError } from '../../src/core/recorded-error.ts'
import { withoutPassword } from '../../src/core/passwords.ts'
import { urlsByHost } from '../../src/database/drivers/connection-url.ts'
import { parseHint } from '../../src/database/notifier/hint.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { decodeEvents } from '../../src/jobs/events/event-text.ts'
import { checkCron } from '../../src/schedules/time/cron.ts'
import { isZone } from '../../src/schedules/time/zone.ts'
import { cpuMs } from '../support/cpu-time.ts'

// A million characters that make a badly written regular expression backtrack.
const MILLION = 1_000_000
const long = (text: string): string => text.repeat(MILLION / text.length)
const HOSTILE = [
  'a',
  ' ',
  ':',
  '@',
  "'",
  '1',
  ',',
  '*/1,',
  '$a.',
  '\\',
  '{{',
  'password=',
  '1-',
  '\u0000',
]

// Linear work on a million characters takes up to three seconds on a slow machine, quadratic work takes minutes.
const TIME_LIMIT_MS = 20_000

test.each(HOSTILE)(
  'a million characters of %j are parsed or rejected quickly, wherever text is read',
  (part) => {
    const text = long(part)
    const startedAt = cpuMs()
    for (const read of READERS) {
      try {
        read(text)
      } catch {
        // It may be rejected. Only the time counts.
      }
    }
    expect(cpuMs() - startedAt).toBeLessThan(TIME_LIMIT_MS)
  },
)

const READERS: readonly ((text: string) => unknown)[] = [
  (text) => checkDuration('delay', text),
  (text) => checkDuration('delay', `${text}s`),
  (text) => checkName('queue', text),
  (text) => checkKey('key', text),
  (text) => checkOptions('enqueue()', { [text]: 1 }, ['delay', 'priority', 'expires']),
  (text) => checkCron(text),
  (text) => checkCron(`* * * * ${text}`),
  (text) => isZone(text),
  (text) => withoutPassword(text),
  (text) => withoutPassword(`postgres://${text}`),
  (text) => urlsByHost(`postgres://${text}@${text}`),
  (text) => parseHint(`due ${text}`),
  (text) => parseHint(`sequenced ${text}`),
  (text) => decodeEvents(text),
  (text) => createNamespace(text),
  (text) => recordError(new Error(text)),
  (text) => encodeJson({ [text]: [text] }),
]

test.each([
  [
    'a list of every minute',
    `${Array.from({ length: 60 }, (_, minute) => minute).join(',')} * * * *`,
  ],
  ['ranges within ranges', `${'0-59,'.repeat(150)}0 * * * *`],
  ['a day that comes once in years', '0 0 29 2 MON'],
  ['a day that never comes', '0 0 30 2 *'],
  ['the last of each month', '0 0 L * *'],
  ['as long as it may be', `${'0,'.repeat(490)}0 * * * *`],
])('a cron pattern is read in bounded time: %s', (_what, pattern) => {
  const startedAt = cpuMs()
  try {
    checkCron(pattern)
  } catch {
    // It may be rejected. Only the time counts.
  }
  expect(cpuMs() - startedAt).toBeLessThan(TIME_LIMIT_MS)
})

test('an option with a very long name is rejected with the list of options and without a suggestion', () => {
  expect(() => checkOptions('enqueue()', { [long('d')]: 1 }, ['delay'])).toThrow(
    /^option "d{100}\.\.\." got 1: enqueue\(\) has no such option\. Valid options: delay\.$/,
  )
})

test('properties such as __proto__ or constructor are plain data', () => {
  const text = '{"__proto__":{"isAdmin":true},"constructor":1}'
  expect(encodeJson(JSON.parse(text))).toBe(text)
  expect(() => checkOptions('enqueue()', JSON.parse(text), ['delay'])).toThrow('no such option')
  expect(Reflect.get({}, 'isAdmin')).toBeUndefined()
})
