import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError, typed } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { book, bookOnce, thrownBy } from '../../support/booking.ts'
import { collect } from '../../support/collect.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const counted = defineJob('counted', { result: typed<number>() })
const next = defineJob('next', { input: typed<string>() })
const keyed = defineJob('keyed', { input: typed<string>(), dedup: 'the same' })

test('effects and settlement commit together, and run.transaction returns what the callback returned', async () => {
  await using bench = await manualSetup()
  let result: unknown
  const { id, job, runs } = await bookOnce(bench, async (run, done) => {
    run.note('booked')
    result = await run.transaction(async (tx) => {
      await tx.query(done.insert, [run.id, run.number])
      const { rows } = await tx.query<{ sum: number }>('select $1::int + 1 as sum', [1])
      expect((await bench.sql.query('select from finished')).rows).toEqual([])
      return rows[0]?.sum
    })
  })
  expect(result).toBe(2)
  expect(job).toMatchObject({ state: 'completed', run: 1, note: 'booked' })
  expect(runs).toEqual([1])
  const { rows } = await bench.sql.query(
    `select (select xmin::text from effects) = (select xmin::text from finished where job_id = $1) as together`,
    [id],
  )
  expect(rows).toEqual([{ together: true }])
})

test('an error in the callback rolls everything back, and fails the run unless the handler catches it', async () => {
  await using failing = await manualSetup()
  const failed = await bookOnce(failing, (run, done) =>
    run.transaction(async (tx) => {
      await tx.query(done.insert, [run.id, run.number])
      throw new Error('no money')
    }),
  )
  expect(failed).toMatchObject({ runs: [], job: { state: 'pending', failures: 1 } })

  await using catching = await manualSetup()
  const caught = await bookOnce(catching, async (run, done) => {
    await thrownBy(
      run.transaction(async (tx) => {
        await tx.query(done.insert, [run.id, run.number])
        throw new Error('no money')
      }),
    )
    return run.pause({ for: '1m' })
  })
  expect(caught).toMatchObject({ runs: [], job: { state: 'pending', waiting: 'paused' } })
})

test('a transaction in which the callback ignored a failed statement does not commit', async () => {
  await using bench = await manualSetup()
  const { job, runs } = await bookOnce(bench, (run, done) =>
    run.transaction(async (tx) => {
      await tx.query(done.insert, [run.id, run.number])
      await thrownBy(tx.query('select 1 / 0'))
    }),
  )
  expect(runs).toEqual([])
  expect(job).toMatchObject({ state: 'pending', failures: 1 })
})

test('what the handler does after the transaction changes nothing, and its signal reports no lost lease', async () => {
  await using bench = await manualSetup()
  const { mill, clock, sql } = bench
  using runs = gate()
  let signal: AbortSignal | undefined
  const errors: unknown[] = []
  const worker = mill.worker().handle(book, async (_input, run) => {
    signal = run.signal
    await run.transaction(async () => undefined)
    for (const lateCall of [
      () => run.pause({ for: '1m' }),
      () => run.enqueue(next, 'late'),
      () => run.checkpoint(),
      () => run.transaction(async () => undefined),
    ]) {
      errors.push(await thrownBy((async () => lateCall())()))
    }
    await runs.enter('afterwards')
    throw new Error('too late to fail')
  })
  const { id } = await mill.enqueue(book, 'x')
  await worker.start()
  await until(() => runs.now === 1)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  // Long enough for renewals and for the end of the lease.
  for (let seconds = 0; seconds < 90; seconds += 10) {
    clock.advance(10_000)
    await sql.query('select 1')
  }
  expect(signal?.aborted).toBe(false)
  expect(errors).toHaveLength(4)
  for (const thrown of errors) expect(thrown).toBeInstanceOf(InvalidOptionError)
  runs.open()
  await worker.stop()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', failures: 0 })
  expect(await collect(mill.jobs.list({ kind: next }))).toEqual([])
})

test('a second run.transaction is an error, also after the first was rolled back', async () => {
  await using bench = await manualSetup()
  let thrown: unknown
  const { job } = await bookOnce(bench, async (run) => {
    await thrownBy(run.transaction(() => Promise.reject(new Error('first'))))
    thrown = await thrownBy(run.transaction(async () => undefined))
  })
  expect(thrown).toBeInstanceOf(InvalidOptionError)
  expect(thrown).toMatchObject({ message: expect.stringContaining('Write everything in one') })
  expect(job).toMatchObject({ state: 'completed' })
})

test('a run is settled by its transaction or by a pause, not by both', async () => {
  await using bench = await manualSetup()
  const thrown: unknown[] = []
  const { job, runs } = await bookOnce(bench, async (run, done) => {
    const work = run.transaction(async (tx) => {
      await tx.query(done.insert, [run.id, run.number])
      thrown.push(await thrownBy((async () => run.pause({ for: '1m' }))()))
      throw new Error('rolled back')
    })
    await thrownBy(work)
    run.pause({ for: '1m' })
    thrown.push(await thrownBy(run.transaction(async () => undefined)))
  })
  expect(thrown).toHaveLength(2)
  for (const each of thrown) {
    expect(each).toMatchObject({ code: 'INVALID_OPTION', message: expect.stringMatching(/both/) })
  }
  expect(runs).toEqual([])
  expect(job).toMatchObject({ waiting: 'paused' })
})

test.each<[unknown, object]>([
  [41, { result: 41, note: null }],
  [new Date(0), { result: '1970-01-01T00:00:00.000Z' }],
  [1n, { resultNotStored: expect.stringContaining('JSON has no bigint') }],
])(
  'for kinds with a result the return value of the callback is stored; %s never rolls back',
  async (result, expected) => {
    await using bench = await manualSetup()
    const { mill } = bench
    await using worker = mill.worker().handle(counted, async (_input, run) => {
      await run.transaction(async () => result)
      return 99
    })
    const { id } = await mill.enqueue(counted)
    await worker.start()
    await until(async () => (await mill.jobs.get(id))?.state === 'completed')
    expect(await mill.jobs.get(id)).toMatchObject({ run: 1, failures: 0, ...expected })
  },
)

test('follow-ups and jobs of tx.enqueue commit and roll back with the transaction, with a key or without', async () => {
  await using committed = await manualSetup()
  await bookOnce(committed, async (run) => {
    await run.enqueue(next, 'follow')
    await run.enqueue(keyed, 'follow')
    await run.transaction(async (tx) => {
      await tx.enqueue(next, 'inside')
      await tx.enqueueMany(keyed, ['inside'])
      void run.enqueue(next, 'not awaited')
    })
  })
  expect(await enqueued(committed.mill)).toEqual(['follow', 'follow', 'inside', 'not awaited'])

  await using undone = await manualSetup()
  await bookOnce(undone, async (run) => {
    await run.transaction(async (tx) => {
      await tx.enqueue(next, 'inside')
      await run.enqueue(next, 'follow')
      throw new Error('after all')
    })
  })
  expect(await enqueued(undone.mill)).toEqual([])
})

test('a transaction that the handler does not await settles the run, or fails it', async () => {
  await using good = await manualSetup()
  const settled = await bookOnce(good, (run, done) => {
    void run.transaction(async (tx) => {
      await tx.query('select pg_sleep(0.1)')
      await tx.query(done.insert, [run.id, run.number])
    })
  })
  expect(settled).toMatchObject({ runs: [1], job: { state: 'completed' } })

  await using bad = await manualSetup()
  const failed = await bookOnce(bad, (run) => {
    void run.transaction(async (tx) => tx.query('select 1 / 0'))
  })
  expect(failed).toMatchObject({ job: { state: 'pending', failures: 1 } })
})

test.each([
  ['nothing', []],
  ['a non-function', [5]],
  ['a database without a function', [{ transaction: () => undefined }]],
  ['an object that opens no transaction', [{}, async () => undefined]],
])('run.transaction rejects %s', { tags: ['slow'] }, async (_what, args) => {
  await using bench = await manualSetup()
  let thrown: unknown
  await bookOnce(bench, async (run) => {
    const calling: Promise<unknown> = Reflect.apply(run.transaction, run, args)
    thrown = await thrownBy(calling)
  })
  expect(thrown).toBeInstanceOf(InvalidOptionError)
})

async function enqueued(mill: Mill): Promise<readonly string[]> {
  const jobs = await collect(mill.jobs.list({ kind: [next, keyed] }))
  return jobs.map(({ input }) => String(input)).toSorted((a, b) => (a < b ? -1 : 1))
}
