import { expect, test } from 'vitest'
import { z } from 'zod'
import { createId } from '../../../src/core/id.ts'
import { typed } from '../../../src/core/schema.ts'
import { InvalidInputError } from '../../../src/errors.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { defineStream } from '../../../src/index.ts'
import { liveHeap } from '../../support/heap.ts'
import { assertEachJobInOneTable, NOON, countRows, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'

const greet = defineJob('greet', { input: z.object({ n: z.number().max(1_000_000) }) })
const long = defineJob('long', { input: typed<{ n: number; text: string }>() })
const numbers = (count: number) => Array.from({ length: count }, (_, index) => ({ n: index }))

test('results are in the order of the inputs, and so are the pending jobs', async () => {
  await using t = await setup()
  const results = await t.mill.enqueueMany(greet, numbers(1_000))
  const ids = results.map(({ id }) => id)
  expect(ids).toEqual(ids.toSorted())
  expect(new Set(results.map(({ outcome }) => outcome))).toEqual(new Set(['inserted']))
  const { rows } = await t.sql.query<{ n: number }>(
    `select (payload ->> 'n')::int as n from jobs order by id`,
  )
  expect(rows.map(({ n }) => ({ n }))).toEqual(numbers(1_000))
})

test(
  '100 000 inputs of a generator go in one call, in chunks, and memory stays bounded',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    using statements = watchStatements(t.schema)
    const before = liveHeap()
    let furthest = 0
    let grown = 0
    function* inputs(): Generator<{ n: number; text: string }, void> {
      for (let n = 0; n < 100_000; n += 1) {
        const sent = statements.names.filter((name) => name === 'enqueue_alike_jobs').length
        furthest = Math.max(furthest, n - 5_000 * sent)
        if (n % 30_000 === 29_999) grown = Math.max(grown, liveHeap() - before)
        yield { n, text: `${n}`.padEnd(500, 'x') }
      }
    }
    const results = await t.mill.enqueueMany(long, inputs())

    expect(results).toHaveLength(100_000)
    expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 100_000, ready: 100_000 })
    expect(statements.count('enqueue_alike_jobs')).toBe(20)
    // Inputs are read at most two statements ahead: together they would be more than 50 MB.
    expect(furthest).toBeLessThanOrEqual(10_001)
    expect(grown).toBeLessThan(40_000_000)
  },
)

test(
  'large payloads go in several statements, with at most 8 MB in one',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    using statements = watchStatements(t.schema)
    const text = 'x'.repeat(200_000)
    await t.mill.enqueueMany(
      long,
      numbers(100).map(({ n }) => ({ n, text })),
    )
    expect(statements.count('enqueue_alike_jobs')).toBe(3)
    expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 100 })
  },
)

test(
  'an invalid input far into a bulk enqueue undoes everything before it',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const inputs = numbers(12_000).map((input) => (input.n === 11_000 ? { n: 2_000_000 } : input))
    await expect(t.mill.enqueueMany(greet, inputs)).rejects.toThrow(InvalidInputError)
    expect(await countRows(t.sql, t.schema)).toEqual({ jobs: 0, ready: 0, leases: 0, finished: 0 })
    // And the connection is still usable.
    expect(await t.mill.enqueueMany(greet, numbers(6_000))).toHaveLength(6_000)
  },
)

test('an error of the input generator is thrown to the caller, and nothing is written', async () => {
  await using t = await setup()
  await expect(t.mill.enqueueMany(greet, brokenOff())).rejects.toThrow('the file ended')
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 0 })
})

test('the generator of the inputs may enqueue jobs itself', { tags: ['slow'] }, async () => {
  await using t = await setup()
  async function* inputs(): AsyncGenerator<{ n: number }, void> {
    yield* numbers(5_500)
    // By now a transaction is open for those.
    await t.mill.enqueueMany(greet, numbers(1))
    await t.mill.enqueueMany(greet, numbers(1), { dedup: 'a key' })
    yield* numbers(100)
  }
  expect(await t.mill.enqueueMany(greet, inputs())).toHaveLength(5_600)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 5_602 })
})

test('options are the same for all jobs, or computed from the input and its index', async () => {
  await using t = await setup()
  await t.mill.enqueueMany(greet, numbers(2), { queue: 'all', priority: 'high' })
  await t.mill.enqueueMany(greet, numbers(3), ({ n }, index) => ({ queue: `q${n * 10 + index}` }))
  const { rows } = await t.sql.query<{ queue: string; priority: number }>(
    'select queue, priority from jobs order by id',
  )
  expect(rows.map(({ queue, priority }) => `${queue} ${priority}`)).toEqual([
    'all 2',
    'all 2',
    'q0 5',
    'q11 5',
    'q22 5',
  ])
})

test('a repeated id returns kept, in the same statement, in a later one, and from before', async () => {
  await using t = await setup()
  const id = createId(NOON)
  const known = createId(NOON)
  await t.mill.enqueue(greet, { n: 0 }, { id: known })
  const again = new Map([
    [0, id],
    [1, known],
    [2, id],
    [5_500, id],
  ])
  const results = await t.mill.enqueueMany(greet, numbers(6_000), (_input, index) => ({
    id: again.get(index),
  }))
  const at = (index: number) => results[index]?.outcome
  expect([at(0), at(1), at(2), at(3), at(5_500), at(5_999)]).toEqual([
    'inserted',
    'kept',
    'kept',
    'inserted',
    'kept',
    'inserted',
  ])
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 5_998, ready: 5_998 })
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('an empty input creates no jobs and sends no statement', async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  expect(await t.mill.enqueueMany(greet, [])).toEqual([])
  expect(statements.names).toEqual([])
})

test('an invalid input is rejected with its issues and path, and the job before it is not written', async () => {
  await using t = await setup()
  const enqueued = t.mill.enqueueMany(greet, [{ n: 1 }, { n: 2_000_000 }])
  await expect(enqueued).rejects.toMatchObject({ code: 'INVALID_INPUT', issues: [{ path: ['n'] }] })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 0 })
})

test.each([
  ['synchronous', (n: number) => n > 0],
  ['asynchronous', async (n: number) => n > 0],
])('the error of a %s schema names the index of the input or event', async (_, isValid) => {
  await using t = await setup()
  const schema = z.object({ n: z.number().refine(isValid, 'too small') })
  const inputs = [{ n: 1 }, { n: 2 }, { n: 0 }, { n: 3 }]
  const events = inputs.map((data) => ({ data }))
  const error = { message: expect.stringContaining(': 2.n: too small'), issues: [{ path: ['n'] }] }
  const [kind, stream] = [defineJob('a', { input: schema }), defineStream('a', { data: schema })]
  await expect(t.mill.enqueueMany(kind, inputs)).rejects.toMatchObject(error)
  await expect(t.mill.publishMany(stream, events)).rejects.toMatchObject(error)
})

async function* brokenOff(): AsyncGenerator<{ n: number }, void> {
  yield* numbers(5_500)
  throw new Error('the file ended')
}

test.each([undefined, 5, 'abc', { n: 1 }])(
  'inputs that are not iterable are rejected before any I/O: %j',
  async (inputs) => {
    await using t = await setup()
    using statements = watchStatements(t.schema)
    // @ts-expect-error not iterable
    const enqueued = t.mill.enqueueMany(greet, inputs)
    await expect(enqueued).rejects.toMatchObject({ code: 'INVALID_OPTION', option: 'inputs' })
    expect(statements.names).toEqual([])
  },
)
