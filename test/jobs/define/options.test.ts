import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { DEFAULT_CURVE } from '../../../src/core/backoff.ts'
import { InvalidNameError, InvalidOptionError } from '../../../src/errors.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import type { JobKind } from '../../../src/jobs/define/kind.ts'
import type { EnqueueOptions, Stamp } from '../../../src/jobs/define/options.ts'
import { stampOptions as stamped } from '../../../src/jobs/define/options.ts'
import { DEFAULT_POLICY } from '../../../src/jobs/define/policy.ts'
import { PLAIN_TEXT } from '../../support/default-retry.ts'

const DAY = 86_400_000
const plain = defineJob('plain')

function stampOptions(kind: JobKind, input: unknown, options: EnqueueOptions): Stamp {
  return stamped(kind, input, { options })
}

test('the defaults', () => {
  expect(stampOptions(plain, undefined, {})).toEqual({
    queue: 'default',
    priority: 5,
    leaseMs: 60_000,
    expiresAfterMs: null,
    expiresAt: null,
    delayMs: null,
    at: null,
    policy: {
      failures: 50,
      crashes: null,
      backoff: { type: 'exponential', baseMs: 1_000, factor: 2, capMs: 600_000, jitter: 0.5 },
      leaseMs: 60_000,
      timeoutMs: null,
      keep: { completed: 7 * DAY, cancelled: 7 * DAY, dead: 30 * DAY },
    },
    policyText: PLAIN_TEXT,
  })
})

describe('the call overrides the kind, which overrides the defaults', () => {
  const kind = defineJob('kind', {
    queue: 'mail',
    priority: 'low',
    retry: { failures: 3, backoff: { type: 'fixed', base: '5s' } },
    lease: '10s',
    timeout: '1m',
    expires: '1d',
    keep: { completed: '1h', dead: 'forever' },
  })

  test('the kind decides where the call has no option', () => {
    expect(stampOptions(kind, undefined, {})).toMatchObject({
      queue: 'mail',
      priority: 8,
      leaseMs: 10_000,
      expiresAfterMs: DAY,
      policy: {
        failures: 3,
        backoff: { type: 'fixed', baseMs: 5_000 },
        leaseMs: 10_000,
        timeoutMs: 60_000,
        keep: { completed: 3_600_000, cancelled: 7 * DAY, dead: null },
      },
    })
  })

  test('the call wins, field by field', () => {
    const stamp = stampOptions(kind, undefined, {
      queue: 'slow',
      priority: 0,
      retry: { failures: 7 },
      lease: '2m',
      keep: { dead: 0 },
    })
    expect(stamp).toMatchObject({ queue: 'slow', priority: 0, leaseMs: 120_000 })
    expect(stamp.policy).toMatchObject({
      failures: 7,
      backoff: { type: 'fixed', baseMs: 5_000 },
      timeoutMs: 60_000,
      keep: { completed: 3_600_000, cancelled: 7 * DAY, dead: 0 },
    })
  })

  test('a backoff of the call replaces that of the kind as a whole', () => {
    const { policy } = stampOptions(kind, undefined, { retry: { backoff: 'linear' } })
    expect(policy).toMatchObject({ failures: 3, backoff: { ...DEFAULT_CURVE, type: 'linear' } })
  })

  test('undefined in the call means no option', () => {
    const options = { queue: undefined, retry: undefined, delay: undefined, expires: undefined }
    expect(stampOptions(kind, undefined, options)).toEqual(stampOptions(kind, undefined, {}))
  })

  test('a date in the call replaces a duration of the kind, and the other way round', () => {
    const until = new Date('2030-01-01T00:00:00Z')
    expect(stampOptions(kind, undefined, { expires: until })).toMatchObject({
      expiresAfterMs: null,
      expiresAt: until.getTime(),
    })
    const dated = defineJob('dated', { expires: until })
    expect(stampOptions(dated, undefined, { expires: '1h' })).toMatchObject({
      expiresAfterMs: 3_600_000,
      expiresAt: null,
    })
  })
})

describe('options that are functions of the input', () => {
  const kind = defineJob('derived', {
    input: z.object({ size: z.string().transform(Number) }),
    queue: ({ size }) => (size > 100 ? 'large' : undefined),
    timeout: ({ size }) => size * 1_000,
    retry: ({ size }) => ({ failures: size }),
  })

  test('get the parsed input', () => {
    const stamp = stampOptions(kind, { size: 200 }, {})
    expect(stamp).toMatchObject({ queue: 'large', policy: { timeoutMs: 200_000, failures: 200 } })
  })

  test('leave the option to the default by returning undefined', () => {
    expect(stampOptions(kind, { size: 5 }, {}).queue).toBe('default')
  })

  test('are overridden by the call', () => {
    expect(stampOptions(kind, { size: 200 }, { queue: 'small' }).queue).toBe('small')
  })

  test('are checked like values', () => {
    expect(() => stampOptions(kind, { size: 0 }, {})).toThrow('"retry.failures" got 0')
  })

  test('throw their errors to the caller of enqueue', () => {
    const error = new Error('no tenant')
    const broken = defineJob('broken', {
      queue: () => {
        throw error
      },
    })
    expect(() => stampOptions(broken, undefined, {})).toThrow(error)
  })

  test('may not be asynchronous: a promise is not a name', () => {
    const slow: object = { queue: async () => 'mail' }
    const kindOfSlow = Reflect.apply(defineJob, undefined, ['slow', slow])
    expect(() => stampOptions(kindOfSlow, undefined, {})).toThrow(InvalidNameError)
  })
})

test.each([
  ['high', 2],
  ['normal', 5],
  ['low', 8],
  [0, 0],
  [9, 9],
] as const)('priority %s is %d', (priority, level) => {
  expect(stampOptions(plain, undefined, { priority }).priority).toBe(level)
})

describe('when', () => {
  test('delay is a duration, also 0; at is a date, also a past one', () => {
    expect(stampOptions(plain, undefined, { delay: '5m' })).toMatchObject({
      delayMs: 300_000,
      at: null,
    })
    expect(stampOptions(plain, undefined, { delay: 0 }).delayMs).toBe(0)
    expect(stampOptions(plain, undefined, { at: new Date(-5) })).toMatchObject({
      delayMs: null,
      at: -5,
    })
  })

  test.each<[object, string]>([
    [{ delay: '5m', at: new Date(0) }, '`at` is also set. Pass only one of them.'],
    [{ delay: -1 }, 'cannot be negative'],
    [{ at: new Date(NaN) }, 'option "at" got "Invalid Date"'],
    [{ at: 1_700_000_000 }, 'it must be a Date'],
    [{ at: '2030-01-01' }, 'it must be a Date'],
    [{ expires: 0 }, '"expires" got 0'],
    [{ expires: new Date(NaN) }, '"expires" got "Invalid Date"'],
  ])('%j is an error', (options, message) => {
    expect(stamping(options)).toThrow(message)
  })
})

test.each<[object, string]>([
  [{ startAfter: 30 }, 'enqueue() has no such option. Use delay or at.'],
  [{ runAt: new Date(0) }, 'Use at.'],
  [{ jobId: 'x' }, 'Use dedup.'],
  [{ attempts: 3 }, 'Use retry.failures.'],
  [{ priorty: 3 }, 'Did you mean priority?'],
  [{ input: 3 }, 'Valid options: id, dedup, delay, at, queue'],
])('an unknown option is an error in plain JavaScript too: %j', (options, message) => {
  expect(stamping(options)).toThrow(InvalidOptionError)
  expect(stamping(options)).toThrow(message)
})

test('options that are functions belong to the kind, not to the call', () => {
  expect(stamping({ queue: () => 'mail' })).toThrow(InvalidNameError)
})

test('stored options share nothing that a caller could change', () => {
  const options: EnqueueOptions = { retry: { failures: 3 } }
  const stamp = stampOptions(plain, undefined, options)
  Object.assign(options, { retry: { failures: 4 } })
  expect(stamp.policy.failures).toBe(3)
  expect(Object.isFrozen(DEFAULT_POLICY)).toBe(true)
  expect(Object.isFrozen(DEFAULT_POLICY.keep)).toBe(true)
})

function stamping(options: object): () => unknown {
  return () => Reflect.apply(stampOptions, undefined, [plain, undefined, options])
}
