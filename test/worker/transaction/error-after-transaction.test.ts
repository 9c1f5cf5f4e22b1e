import { expect, test } from 'vitest'
import { jobDetails } from '../../../src/cli/output/job-text.ts'
import { asRefusal } from '../../../src/core/refusal.ts'
import { defineJob, errorKey } from '../../../src/index.ts'
import { keepError } from '../../../src/worker/transaction/transaction-statements.ts'
import { book, bookOnce } from '../../support/booking.ts'
import { collect } from '../../support/collect.ts'
import { executorOn } from '../../support/executor.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const MESSAGE = 'the mail server is down'

function bookAndThrow(bench: Setup, error: Error = new Error(MESSAGE)) {
  return bookOnce(bench, async (run, done) => {
    await run.transaction((tx) => tx.query(done.insert, [run.id, run.number]))
    throw error
  })
}

test('an error after the commit is kept in the completed job, and is reported for a day, but not as a failure', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  const { id, job, runs } = await bookAndThrow(bench)
  const completed = { errorAfterTransaction: { message: MESSAGE } }
  expect(runs).toEqual([1])
  expect(job).toMatchObject({ state: 'completed', failures: 0, ...completed })
  expect(job && jobDetails(job)).toMatch(/error after transaction +the mail server is down/)
  expect(await collect(mill.jobs.journal(id))).toMatchObject([
    { outcome: 'completed', ...completed },
  ])
  expect(await mill.jobs.failures()).toMatchObject({ groups: [] })
  const error = errorKey({ name: 'Error', message: MESSAGE })
  expect(await collect(mill.jobs.list({ error }))).toEqual([])

  clock.advance(23 * 3_600_000)
  expect(await mill.health.attention()).toMatchObject([
    { rule: 'error-after-transaction', subject: book.name, job: id, error: MESSAGE },
  ])
  clock.advance(3_600_000)
  expect(await mill.health.attention()).toEqual([])
})

test('a refusal after the commit is kept too', async () => {
  await using bench = await manualSetup()
  const { job } = await bookAndThrow(bench, asRefusal('unstorable-value', new Error(MESSAGE)))
  expect(job).toMatchObject({ state: 'completed', errorAfterTransaction: { message: MESSAGE } })
})

test('a timeout after the commit is kept too', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  using runs = gate()
  const slow = defineJob('slow', { timeout: '5s' })
  const worker = mill.worker().handle(slow, async (_input, run) => {
    await run.transaction(async () => undefined)
    await runs.enter('afterwards')
  })
  const { id } = await mill.enqueue(slow)
  await worker.start()
  await until(() => runs.now === 1)
  clock.advance(5_000)
  await worker.stop()
  expect(await mill.jobs.get(id)).toMatchObject({
    state: 'completed',
    errorAfterTransaction: { name: 'RunTimeoutError' },
  })
})

test('only the run that completed the job can store its error, and only once', async () => {
  await using bench = await manualSetup()
  await using executor = await executorOn(bench, bench.clock)
  const { id, job } = await bookOnce(bench, (run) => run.transaction(async () => undefined))
  expect(job).not.toHaveProperty('errorAfterTransaction')
  const own = { id, run: 1, worker: job?.state === 'completed' ? (job.worker ?? '') : '' }
  const writers = [
    { ...own, id: 'other' },
    { ...own, run: 2 },
    { ...own, worker: 'other' },
    own,
    own,
  ]
  for (const [at, writer] of writers.entries())
    await executor.lane('settle').run(keepError, { ...writer, error: `{"message":"${at}"}` })
  expect(await bench.mill.jobs.get(id)).toMatchObject({ errorAfterTransaction: { message: '3' } })
  expect((await bench.sql.query('select from journal')).rowCount).toBe(1)
})

test('the run ends although its error cannot be stored', { tags: ['slow'] }, async () => {
  await using bench = await manualSetup()
  await bench.sql.query('alter table finished add check (error is null)')
  const { job } = await bookAndThrow(bench)
  expect(job).toMatchObject({ state: 'completed' })
  expect(job).not.toHaveProperty('errorAfterTransaction')
})
