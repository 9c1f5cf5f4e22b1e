// @module-tag slow
import { expect, test } from 'vitest'
import * as z from 'zod'
import { defineJob, typed } from '../../../src/index.ts'
import type { JobRecord, Run } from '../../../src/index.ts'
import { assertRunsRecordedOnce, setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { until } from '../../support/until.ts'

const once = defineJob('once', {
  input: typed<unknown>(),
  result: typed<unknown>(),
  retry: { failures: 1 },
})
const dropped = defineJob('dropped', { retry: { failures: 1 } })
const ESCAPED_NUL = String.raw`\u0000`

/** The job after its one run. */
async function ended(
  handler: (input: unknown, run: Run<typeof once>) => unknown,
  input: unknown = 'x',
): Promise<JobRecord<typeof once>> {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  const worker = mill.worker().handle(once, handler)
  const { id } = await mill.enqueue(once, input)
  await worker.start()
  await until(async () => (await sql.query('select from finished')).rows.length === 1)
  await assertRunsRecordedOnce(sql, schema)
  const job = await mill.jobs.get(once, id)
  if (job === null) throw new Error('the job has no record')
  return job
}

test('an error with U+0000 and half a surrogate pair is recorded once, in readable form', async () => {
  const job = await ended(() => {
    throw new Error('bad \u0000 byte \ud800 here')
  })
  expect(job).toMatchObject({
    state: 'dead',
    run: 1,
    error: { message: 'bad \uFFFD byte \uFFFD here' },
  })
})

test('a result with U+0000 and half a surrogate pair comes back as it was', async () => {
  const job = await ended(() => ({ r: '\u0000', s: '\ud800', '\u0000': 1 }))
  expect(job).toMatchObject({
    state: 'completed',
    result: { r: '\u0000', s: '\ud800', '\u0000': 1 },
  })
})

test('the six characters of an escaped U+0000 pass unchanged everywhere', async () => {
  const completed = await ended((input, run) => {
    run.note(ESCAPED_NUL)
    run.attach([ESCAPED_NUL])
    return input
  }, ESCAPED_NUL)
  expect(completed).toMatchObject({
    input: ESCAPED_NUL,
    result: ESCAPED_NUL,
    note: ESCAPED_NUL,
    attachment: [ESCAPED_NUL],
  })
  const dead = await ended(() => {
    throw new Error(ESCAPED_NUL)
  })
  expect(dead).toMatchObject({ error: { message: ESCAPED_NUL } })
})

const circular = new Error('round')
circular.cause = new Error('and', { cause: circular })

test.each<[string, () => unknown, object]>([
  [
    'a stack of 5 MB',
    () => Object.assign(new Error('big'), { stack: 'x'.repeat(5e6) }),
    { message: 'big', truncated: true },
  ],
  ['a message of 5 MB', () => new Error('y'.repeat(5e6)), { name: 'Error', truncated: true }],
  ['circular causes', () => circular, { message: 'round' }],
  [
    'an AggregateError of 1 000',
    () =>
      new AggregateError(
        Array.from({ length: 1_000 }, (_, index) => new Error(`no ${index}`)),
        'all',
      ),
    { name: 'AggregateError', message: 'all' },
  ],
  ['a string', () => 'just text', { name: 'NonError', message: 'just text' }],
  ['undefined', () => undefined, { name: 'NonError' }],
  [
    'an object with a getter that throws',
    () => ({
      get message() {
        throw new Error('trap')
      },
    }),
    {},
  ],
  ['a proxy whose traps all throw', () => hostile(), {}],
  [
    'an error with a name that throws',
    () =>
      Object.defineProperty(new Error('named'), 'name', {
        get: () => {
          throw new Error('trap')
        },
      }),
    { message: 'named' },
  ],
])('%s is recorded, truncated, and never fatal', async (_what, create, expected) => {
  const job = await ended(() => {
    throw create()
  })
  if (job.state !== 'dead' || job.error === null) throw new Error('it was not recorded')
  expect(job.error).toMatchObject(expected)
  // Whatever was thrown, people can read something.
  expect(job.error.message).not.toBe('')
  expect(Buffer.byteLength(JSON.stringify(job.error))).toBeLessThan(32_768)
})

test.each<[string, () => unknown, unknown]>([
  [
    'a row of an ORM',
    () => ({ id: 1, createdAt: new Date(0) }),
    { id: 1, createdAt: '1970-01-01T00:00:00.000Z' },
  ],
  ['NaN', () => [1, Number.NaN], [1, null]],
  ['an object with toJSON', () => ({ toJSON: () => 'itself' }), 'itself'],
])(
  'a declared result that JSON cannot hold as it is, %s, is stored as JSON.stringify writes it',
  async (_what, create, result) => {
    const job = await ended(create)
    expect(job).toMatchObject({ state: 'completed', run: 1, failures: 0, result, note: null })
  },
)

test.each<[string, () => unknown, string]>([
  ['a bigint', () => ({ total: 1n }), 'total: JSON has no bigint'],
  ['a circular reference', circularObject, 'me: it contains itself'],
  ['a Map', () => ({ prices: new Map() }), 'prices: a Map'],
  ['a function', () => () => 1, 'JSON has no function'],
  ['more levels than the server reads', () => nested(1_500), 'nested deeper'],
  ['more than the server takes', () => 'x'.repeat(100_000_001), 'Store it elsewhere'],
])(
  'a declared result that cannot be written, %s, leaves the job completed, and the note says why',
  async (_what, create, why) => {
    const job = await ended((_input, run) => {
      run.note('mine')
      return create()
    })
    expect(job).toMatchObject({ state: 'completed', run: 1, failures: 0 })
    if (job.state !== 'completed') throw new Error('it is not completed')
    expect(() => job.result).toThrow(why)
    expect(job.note).toMatch(/^mine\nthe result is not stored: /)
    expect(job.note).toContain(why)
  },
)

test('a result that its schema rejects is stored as it is', async () => {
  await using bench = await setup()
  const kind = defineJob('odd', { result: z.unknown().refine(() => false) })
  const worker = bench.mill.worker().handle(kind, () => 7)
  const { id } = await bench.mill.enqueue(kind)
  await worker.start()
  expect(await bench.mill.jobs.wait(id)).toMatchObject({ state: 'completed', result: 7 })
})

test('a worker warns once for each kind whose results JSON cannot hold', async () => {
  await using bench = await setup()
  const { mill, schema } = bench
  using log = notices(schema)
  const worker = mill.worker().handle(once, () => new Date(0))
  const enqueued = await mill.enqueueMany(once, [1, 2, 3])
  await worker.start()
  for (const { id } of enqueued) await mill.jobs.wait(id)
  const found = log.messages.flatMap((message, index) =>
    message.includes('"once"') ? [log.facts[index]] : [],
  )
  expect(found).toMatchObject([{ error: expect.stringContaining('toISOString()') }])
})

test('the return value of a kind without a declared result is dropped, whatever it is', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  const worker = mill.worker().handle(dropped, () => ({ answer: 1n, socket: process.stdout }))
  const { id } = await mill.enqueue(dropped)
  await worker.start()
  await until(async () => (await sql.query('select from finished')).rows.length === 1)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', result: undefined })
})

test('an attachment that JSON cannot hold never fails the run, nor does a note that is not a string', async () => {
  const written = await ended((_input, run) => {
    run.attach({ at: new Date(0) })
    run.note(Reflect.apply(Object.create, null, [null]))
  })
  expect(written).toMatchObject({
    state: 'completed',
    attachment: { at: '1970-01-01T00:00:00.000Z' },
    note: expect.stringContaining('null prototype'),
  })
  const unwritten = await ended((_input, run) => run.attach({ at: 1n }))
  expect(unwritten).toMatchObject({
    state: 'completed',
    attachment: expect.stringMatching(/^this attachment is not stored: at: JSON has no bigint/),
  })
})

test('a note is truncated to 8 kB with a marker, and cleaned of what the server cannot store', async () => {
  const job = await ended((_input, run) => run.note(`\u0000${'é'.repeat(9_000)}`))
  if (job.state !== 'completed') throw new Error('it did not complete')
  expect(Buffer.byteLength(job.note ?? '')).toBeLessThanOrEqual(8_192)
  expect(job.note).toMatch(/^\uFFFDéé.*truncated\]$/s)
})

test('many runs at once settle with notes and attachments of a megabyte', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  const worker = mill.worker({ concurrency: 20 }).handle(once, (_input, run) => {
    run.attach('a'.repeat(1e6))
    return 'b'.repeat(1e6)
  })
  await mill.enqueueMany(
    once,
    Array.from({ length: 20 }, () => 'x'),
  )
  await worker.start()
  await until(async () => (await sql.query('select from finished')).rows.length === 20)
  const { rows } = await sql.query(
    `select count(*)::int as right from finished
     where length(result::text) = 1000002 and length(attachment::text) = 1000002`,
  )
  expect(rows).toEqual([{ right: 20 }])
})

function circularObject(): object {
  const self: { me?: unknown } = {}
  self.me = self
  return self
}

function nested(levels: number): unknown {
  let value: unknown = new Date(0)
  for (let level = 0; level < levels; level += 1) value = [value]
  return value
}

function throwTrap(): never {
  throw new Error('trap')
}

function hostile(): object {
  const traps = { get: throwTrap, has: throwTrap, ownKeys: throwTrap, getPrototypeOf: throwTrap }
  return new Proxy({}, { ...traps, getOwnPropertyDescriptor: throwTrap })
}
