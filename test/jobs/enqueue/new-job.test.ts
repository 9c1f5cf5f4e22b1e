import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { isId } from '../../../src/core/id.ts'
import { typed } from '../../../src/core/schema.ts'
import { InvalidInputError, InvalidOptionError, PayloadTooLargeError } from '../../../src/errors.ts'
import type { NewJob, NewJobContext } from '../../../src/jobs/enqueue/new-job.ts'
import { prepareJob } from '../../../src/jobs/enqueue/new-job.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { PLAIN_TEXT } from '../../support/default-retry.ts'

const NOW = 1_800_000_000_000
const context: NewJobContext = { options: {}, now: NOW, maxPayload: 262_144 }
const welcome = defineJob('welcome', { input: z.object({ userId: z.string() }), queue: 'mail' })
const anything = defineJob('anything', { input: typed<unknown>() })

test('a job with a synchronous schema is prepared without a promise', () => {
  const job = atOnce(prepareJob(welcome, { userId: 'a' }, { ...context, options: { delay: '1s' } }))
  expect(job).toMatchObject({
    kind: 'welcome',
    payload: '{"userId":"a"}',
    stamp: { queue: 'mail', priority: 5, delayMs: 1_000, at: null, policyText: PLAIN_TEXT },
  })
  expect(isId(job.id)).toBe(true)
})

test('options that differ from the defaults are stored as text', () => {
  const options = { retry: { failures: 3 } }
  const { stamp } = atOnce(prepareJob(welcome, { userId: 'a' }, { ...context, options }))
  expect(stamp.policyText).toBe('{"failures":3,"chosen":["failures"]}')
})

test('a job with an asynchronous schema is prepared as a promise', async () => {
  const input = z.object({ n: z.string() }).refine(async ({ n }) => n !== 'no')
  const kind = defineJob('async', { input })
  const job = prepareJob(kind, { n: 'yes' }, context)
  expect(job).toBeInstanceOf(Promise)
  await expect(job).resolves.toMatchObject({ payload: '{"n":"yes"}' })
  await expect(prepareJob(kind, { n: 'no' }, context)).rejects.toBeInstanceOf(InvalidInputError)
})

test('the input is stored as passed, with its defaults; option functions get the parsed one', () => {
  const kind = defineJob('resize', {
    input: z.object({ size: z.string().transform(Number), unit: z.string().default('px') }),
    queue: ({ size, unit }) => `${unit}-${size + 1}`,
  })
  const job = atOnce(prepareJob(kind, { size: '41' }, context))
  expect(job.payload).toBe('{"size":"41","unit":"px"}')
  expect(job.stamp.queue).toBe('px-42')
})

test('the input is stored as it was at the call, whatever happens to the object while it is checked', async () => {
  const input = z.object({ n: z.number() }).refine(async () => true)
  const original = { n: 1 }
  const job = prepareJob(defineJob('async', { input }), original, context)
  original.n = 2
  expect((await job).payload).toBe('{"n":1}')
})

describe('before any I/O', () => {
  test('an input that the schema rejects', () => {
    expect(preparing(welcome, { userId: 7 })).toThrow(InvalidInputError)
    expect(preparing(welcome, undefined)).toThrow(InvalidInputError)
  })

  test.each<[unknown, readonly (string | number)[], string]>([
    [{ items: [{ price: 5n }] }, ['items', 0, 'price'], 'items.0.price: JSON has no bigint'],
    [{ ratio: NaN }, ['ratio'], 'ratio: NaN would be stored as null'],
    [{ at: new Date(0) }, ['at'], 'at: a Date would come back as a string'],
    [new Map(), [], 'invalid input for "anything": a Map would be stored empty'],
  ])('an input that is not JSON-serializable: %o', (input, path, message) => {
    expect(preparing(anything, input)).toThrow(message)
    expect(preparing(anything, input)).toThrow(
      expect.objectContaining({
        code: 'INVALID_INPUT',
        issues: [expect.objectContaining({ path })],
      }),
    )
  })

  test('an input for a kind that takes none', () => {
    expect(preparing(defineJob('tick'), { a: 1 })).toThrow('this kind takes no input')
    expect(atOnce(prepareJob(defineJob('tick'), undefined, context)).payload).toBe('null')
  })

  test('an invalid option', () => {
    const options = { priority: 12 }
    expect(() =>
      Reflect.apply(prepareJob, undefined, [anything, 1, { ...context, options }]),
    ).toThrow(InvalidOptionError)
  })

  test('a payload that is too large, in bytes of UTF-8', () => {
    const limited = { ...context, maxPayload: 11 }
    expect(atOnce(prepareJob(anything, '€€€', limited)).payload).toBe('"€€€"')
    expect(() => prepareJob(anything, '€€€x', limited)).toThrow(PayloadTooLargeError)
    expect(() => prepareJob(anything, '€€€x', limited)).toThrow(
      'the input of "anything" is 12 bytes, the limit is 11',
    )
    expect(atOnce(prepareJob(anything, 'x'.repeat(9), limited)).payload.length).toBe(11)
    expect(() => prepareJob(anything, 'x'.repeat(10), limited)).toThrow(PayloadTooLargeError)
  })

  test('a value that is not a kind', () => {
    expect(() => Reflect.apply(prepareJob, undefined, ['welcome', {}, context])).toThrow(
      'not a name',
    )
  })
})

describe('the id', () => {
  test('may be chosen by the caller', () => {
    const id = '01ARZ3NDEKTSV4RRFFQ69G5FAV'
    expect(atOnce(prepareJob(anything, 1, { ...context, options: { id } })).id).toBe(id)
  })

  test('grows from job to job', () => {
    const ids = [1, 2, 3].map((input) => atOnce(prepareJob(anything, input, context)).id)
    expect(ids.toSorted()).toEqual(ids)
  })

  test.each(['order-17', '01arz3ndektsv4rrffq69g5fav', '81ARZ3NDEKTSV4RRFFQ69G5FAV', '', 5, null])(
    '%j is an error that says what an id is',
    (id) => {
      const options: object = { id }
      expect(() =>
        Reflect.apply(prepareJob, undefined, [anything, 1, { ...context, options }]),
      ).toThrow('an id is a ULID')
    },
  )
})

function preparing(kind: Parameters<typeof prepareJob>[0], input: unknown): () => unknown {
  return () => prepareJob(kind, input, context)
}

function atOnce(job: NewJob | Promise<NewJob>): NewJob {
  if (job instanceof Promise) throw new Error('it is a promise')
  return job
}
