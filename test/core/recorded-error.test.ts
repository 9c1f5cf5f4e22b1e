import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { RecordedError } from '../../src/core/recorded-error.ts'
import { recordError } from '../../src/core/recorded-error.ts'
import { cpuMs } from '../support/cpu-time.ts'

const LIMIT = 32_000

function bytesOf(recorded: RecordedError): number {
  return Buffer.byteLength(JSON.stringify(recorded))
}

test('an error is recorded with name, message, code and stack', () => {
  const error = Object.assign(new TypeError('no route'), { code: 'ECONNREFUSED' })
  expect(recordError(error)).toEqual({
    name: 'TypeError',
    message: 'no route',
    code: 'ECONNREFUSED',
    stack: error.stack,
    truncated: false,
  })
})

test('a numeric code is kept as a string, codes of other types are dropped', () => {
  expect(recordError(Object.assign(new Error('x'), { code: 404 })).code).toBe('404')
  expect(recordError(Object.assign(new Error('x'), { code: { a: 1 } })).code).toBeNull()
})

test('U+0000 in a message is replaced, and the rest stays readable', () => {
  expect(recordError(new Error('bad \u0000 byte \uD800')).message).toBe('bad \uFFFD byte \uFFFD')
  expect(recordError(new Error('bad \u0000 byte')).stack).not.toContain('\u0000')
})

test('the six literal characters \\u0000 are left alone', () => {
  expect(recordError(new Error('\\u0000')).message).toBe('\\u0000')
})

describe('a thrown value that is not an error is recorded', () => {
  test.each([
    ['a string', 'boom', 'boom'],
    ['undefined', undefined, 'undefined'],
    ['null', null, 'null'],
    ['a number', 42, '42'],
    ['a bigint', 42n, '42n'],
    ['a symbol', Symbol('s'), 'Symbol(s)'],
    ['an object', { status: 500, body: [1, 2] }, '{ status: 500, body: [ 1, 2 ] }'],
    ['an array', ['a'], "[ 'a' ]"],
  ])('%s', (_name, thrown, message) => {
    expect(recordError(thrown)).toEqual({
      name: 'NonError',
      message,
      code: null,
      stack: null,
      truncated: false,
    })
  })

  test('a function', () => {
    expect(recordError(() => 1).message).toContain('[Function')
  })

  test('an object that looks like an error is recorded as one, also from another realm', () => {
    expect(recordError({ name: 'HttpError', message: 'gone' })).toMatchObject({
      name: 'HttpError',
      message: 'gone',
      stack: null,
    })
    expect(recordError(runInNewContext('new RangeError("far")'))).toMatchObject({
      name: 'RangeError',
      message: 'far',
    })
  })

  test('its custom inspection is not run', () => {
    const thrown = {
      [Symbol.for('nodejs.util.inspect.custom')]: () => {
        throw new Error('no')
      },
    }
    expect(recordError(thrown).name).toBe('NonError')
  })
})

describe('causes', () => {
  test('are kept with their stacks, up to five', () => {
    let error = new Error('cause 7')
    for (let depth = 6; depth >= 0; depth -= 1) {
      error = new Error(`cause ${depth}`, { cause: error })
    }
    const { stack, truncated } = recordError(error)
    expect(stack?.match(/Caused by: Error: cause \d/g)?.length).toBe(5)
    expect(stack).toContain('Caused by: Error: cause 5\n    at ')
    expect(stack).toContain('[more causes]')
    expect(truncated).toBe(true)
  })

  test('may be strings', () => {
    expect(recordError(new Error('x', { cause: 'the disk' })).stack).toContain(
      'Caused by: NonError: the disk',
    )
  })

  test('may be circular', () => {
    const first = new Error('first')
    const second = new Error('second', { cause: first })
    first.cause = second
    expect(recordError(first).stack).toMatch(/Caused by: Error: second[^]*circular\)$/)
    first.cause = first
    expect(recordError(first).stack).toContain('circular')
  })
})

test('an AggregateError of 1 000 lists the first five and the count', () => {
  const errors = Array.from({ length: 1_000 }, (_, index) => new Error(`part ${index}`))
  const { message, stack } = recordError(new AggregateError(errors, 'all failed'))
  expect(message).toBe('all failed')
  expect(stack).toContain('[1 of 1000] Error: part 0')
  expect(stack).toContain('[5 of 1000] Error: part 4')
  expect(stack).not.toContain('part 5')
})

test('a failed fetch keeps the first five addresses that it tried', () => {
  const attempts = Array.from(
    { length: 8 },
    (_, index) => new Error(`connect ECONNREFUSED 198.51.100.${index}:80`),
  )
  const error = new TypeError('fetch failed', { cause: new AggregateError(attempts) })
  const { stack } = recordError(new Error('upload failed', { cause: error }))
  expect(stack).toContain('[1 of 8] Error: connect ECONNREFUSED 198.51.100.0:80')
  expect(stack).toContain('[5 of 8] Error: connect ECONNREFUSED 198.51.100.4:80')
  expect(stack).not.toContain('198.51.100.5')
})

test('of the errors of a cause, only those with a message are listed', () => {
  const errors = [{ path: 'card', value: '4242' }, 'card 4242', new Error('no route')]
  const cause = Object.assign(new Error('invalid'), { errors })
  const { stack } = recordError(new Error('rejected', { cause }))
  expect(stack).toContain('[3 of 3] Error: no route')
  expect(stack).not.toMatch(/'4242'|card 4242/)
})

test('the aggregated errors of causes count towards the size limit', () => {
  const errors = Array.from({ length: 5 }, () => new Error('x'.repeat(10_000)))
  let error = new Error('first')
  for (let depth = 0; depth < 6; depth += 1)
    error = new AggregateError(errors, 'several', { cause: error })
  const recorded = recordError(error)
  expect(recorded.truncated).toBe(true)
  expect(bytesOf(recorded)).toBeLessThanOrEqual(LIMIT)
})

describe('large errors are truncated', () => {
  test('a stack of 5 MB', () => {
    const error = new Error('big')
    error.stack = `Error: big\n${'    at frame (file.js:1:1)\n'.repeat(200_000)}`
    const recorded = recordError(error)
    expect(recorded.truncated).toBe(true)
    expect(recorded.stack).toMatch(/^Error: big\n {4}at frame[^]*… \[truncated\]$/)
    expect(bytesOf(recorded)).toBeLessThanOrEqual(LIMIT)
  })

  test('a message of 5 MB leaves room for the frames', () => {
    const recorded = recordError(new Error('m'.repeat(5_000_000)))
    expect(recorded.message).toMatch(/^m{100,}… \[truncated\]$/)
    expect(recorded.stack).toContain('recorded-error.test.ts')
    expect(bytesOf(recorded)).toBeLessThanOrEqual(LIMIT)
  })

  test('five causes of 5 MB beside a stack of 5 MB are all kept', { tags: ['slow'] }, () => {
    let error = new Error('z'.repeat(5_000_000))
    for (const letter of 'yxwvu') error = new Error(letter.repeat(5_000_000), { cause: error })
    error.stack = 'huge '.repeat(1_000_000)
    const recorded = recordError(error)
    for (const letter of 'vwxy') expect(recorded.stack).toContain(`Caused by: Error: ${letter}`)
    expect(bytesOf(recorded)).toBeLessThanOrEqual(LIMIT)
  })

  test('control characters, which take six bytes of JSON each', () => {
    const error = Object.assign(new Error('\u001b'.repeat(50_000)), {
      name: '\u0001'.repeat(5_000),
      code: '\u0002'.repeat(5_000),
      stack: '\u0003'.repeat(50_000),
    })
    expect(bytesOf(recordError(error))).toBeLessThanOrEqual(LIMIT)
  })

  test('any string in any field', { tags: ['slow'] }, async () => {
    const text = fc.string({ unit: 'binary', maxLength: 40_000, size: 'max' })
    await fc.assert(
      fc.property(text, text, text, (message, stack, code) => {
        const recorded = recordError(Object.assign(new Error(message), { stack, code }))
        expect(bytesOf(recorded)).toBeLessThanOrEqual(LIMIT)
        const all = JSON.stringify(recorded)
        expect(all).not.toContain('\\u0000')
        expect(all).not.toMatch(/\\ud[89a-f]/i)
      }),
      { numRuns: 50 },
    )
  })

  test('an object with a million properties is not slow', { tags: ['slow'] }, () => {
    const wide = Object.fromEntries(Array.from({ length: 1_000_000 }, (_, index) => [index, index]))
    const startedAt = cpuMs()
    expect(bytesOf(recordError(wide))).toBeLessThanOrEqual(LIMIT)
    expect(cpuMs() - startedAt).toBeLessThan(5_000)
  })
})

describe('no thrown value can make recording fail', () => {
  test.each([
    ['message', '(no readable message)'],
    ['name', 'fine'],
    ['stack', 'fine'],
    ['code', 'fine'],
    ['cause', 'fine'],
    ['errors', 'fine'],
  ])('a getter of %s that throws', (property, message) => {
    expect(recordError(hostile(property))).toMatchObject({ name: 'Error', message })
  })

  test('a hostile cause and hostile aggregated errors', () => {
    const error = new AggregateError([hostile('message')], 'some', { cause: hostile('name') })
    expect(recordError(error).message).toBe('some')
  })

  test('proxies that throw, are revoked or return functions', () => {
    const throwing = new Proxy(new Error('x'), {
      get: () => {
        throw new Error('hostile')
      },
    })
    const { proxy, revoke } = Proxy.revocable({}, {})
    revoke()
    const odd = new Proxy({}, { get: () => () => 1 })
    for (const thrown of [throwing, proxy, odd]) {
      expect(typeof recordError(thrown).message).toBe('string')
    }
    expect(recordError(new AggregateError([proxy], 'x', { cause: proxy })).message).toBe('x')
  })

  test('values of every shape', async () => {
    const anything = fc.anything({
      withBigInt: true,
      withDate: true,
      withMap: true,
      withSet: true,
      withSparseArray: true,
      withTypedArray: true,
      withNullPrototype: true,
    })
    await fc.assert(
      fc.property(anything, (thrown) => {
        expect(bytesOf(recordError(thrown))).toBeLessThanOrEqual(LIMIT)
      }),
    )
  })
})

function hostile(property: string): Error {
  return Object.defineProperty(new Error('fine'), property, {
    get: () => {
      throw new Error('hostile')
    },
  })
}

test.each<[fields: object, status: number | undefined]>([
  [{ status: 503 }, 503],
  [{ statusCode: '401' }, 401],
  [{ response: { status: 429 } }, 429],
  [{ $metadata: { httpStatusCode: 403 } }, 403],
  [{ status: 'failed', cause: Object.assign(new Error('no'), { status: 502 }) }, 502],
  [{ status: 1, response: null }, undefined],
])('an error with %j has the status %s', (fields, status) => {
  expect(recordError(Object.assign(new Error('no'), fields)).status).toBe(status)
})

test('the causes of an error are listed with their codes, the direct one first', () => {
  const reset = Object.assign(new Error('x'.repeat(900), { cause: 'the end' }), {
    code: 'ECONNRESET',
  })
  expect(recordError(new Error('fetch failed', { cause: reset })).causes).toEqual([
    { name: 'Error', message: expect.stringMatching(/^x{400,500}[^x]/), code: 'ECONNRESET' },
    { name: 'NonError', message: 'the end' },
  ])
  expect(recordError(new Error('alone'))).not.toHaveProperty('causes')
})
