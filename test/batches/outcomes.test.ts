import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { defineJob, GiveUp, RateLimited, RetryIn, ShutdownError, typed } from '../../src/index.ts'
import type { Batch, BatchJob, Middleware } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { assertRunsRecordedOnce, manualSetup, NOON } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { firstOutcomes, index, inputsOf, numbers, single, untilRows } from './support.ts'

const double = defineJob('double', {
  input: typed<number>(),
  result: typed<number>(),
  retry: { backoff: { type: 'fixed', base: '1h' } },
})

/** The outcomes of three jobs in one call of a handler that no compiler has checked. */
async function outcomesWith(
  handler: (jobs: readonly BatchJob<typeof index>[]) => unknown,
): Promise<readonly string[]> {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(3))
  // @ts-expect-error it may return anything
  await t.mill.worker().handleMany(index, handler, { size: 3 }).start()
  return await firstOutcomes(t, 3)
}

const thrice = (outcome: unknown): readonly unknown[] => [outcome, outcome, outcome]

test('returning nothing completes all jobs', async () => {
  expect(await outcomesWith(() => undefined)).toEqual(thrice('completed'))
})

test.each([
  ['throws', () => Promise.reject(new Error('down')), 'retried: down'],
  ['returns', () => new Error('down'), 'retried: down'],
  ['gives up with', () => Promise.reject(new GiveUp('never')), 'dead: never'],
])('if the handler %s an error, that applies to all jobs', async (_how, handler, outcome) => {
  expect(await outcomesWith(handler)).toEqual(thrice(outcome))
})

test('a list of another length fails all jobs, with both numbers in the error', async () => {
  expect(await outcomesWith(() => [undefined, Promise.reject(new Error('unseen'))])).toEqual(
    thrice(expect.stringMatching(/^retried: .*got 3 jobs and returned 2 outcomes/)),
  )
})

test('returning the pause of one job does not complete the others', async () => {
  expect(await outcomesWith((jobs) => jobs[0]?.run.pause({ for: '1h' }))).toEqual(
    thrice(expect.stringMatching(/^retried: .*one outcome for each job/)),
  )
})

test('sorting the jobs in place fails, instead of mixing up their outcomes', async () => {
  expect(await outcomesWith((jobs) => Reflect.apply(Array.prototype.sort, jobs, []))).toEqual(
    thrice(expect.stringMatching(/^retried: /)),
  )
})

const after = (minutes: number): Date => new Date(NOON + minutes * 60_000)

test('each entry of a list decides about its own job', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(double, numbers(7))
  const worker = t.mill
    .worker()
    .handleMany(
      double,
      (jobs) => [
        0,
        new Error('bad'),
        new GiveUp('never'),
        new RetryIn('5m'),
        jobs[4]?.run.pause({ for: '7m' }) ?? 0,
        new RateLimited('9m', { scope: 'queue' }),
        12,
      ],
      { size: 7 },
    )
  await worker.start()
  await firstOutcomes(t, 7)
  const { items } = await t.mill.jobs.list({ kind: double }, { order: 'oldest' }).page()
  expect(items).toMatchObject([
    { state: 'completed', result: 0 },
    { waiting: 'retrying', failures: 1 },
    { state: 'dead' },
    { waiting: 'retrying', dueAt: after(5) },
    { waiting: 'paused', failures: 0, dueAt: after(7) },
    { waiting: 'paused', failures: 0, dueAt: after(9) },
    { state: 'completed', result: 12 },
  ])
  expect(await t.mill.queues.list()).toMatchObject([{ limits: { heldUntil: after(9) } }])
})

const failOdd = async ({ input }: BatchJob<typeof index>): Promise<void> => {
  if (input % 2 === 1) throw new Error('odd')
}

test('entries may be promises, or come from Promise.allSettled', async () => {
  const expected = ['completed', 'retried: odd', 'completed']
  expect(await outcomesWith((jobs) => jobs.map(failOdd))).toEqual(expected)
  expect(await outcomesWith((jobs) => Promise.allSettled(jobs.map(failOdd)))).toEqual(expected)
})

test('notes and follow-up jobs belong to their own job', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(2))
  const worker = t.mill.worker().handleMany(
    index,
    (jobs) =>
      jobs.map(async ({ input, run }) => {
        run.note(`note ${input}`)
        await run.enqueue(single, input)
        if (input === 0) throw new Error('bad')
      }),
    { size: 2 },
  )
  await worker.start()
  await firstOutcomes(t, 2)
  expect((await t.sql.query('select note from finished')).rows).toEqual([{ note: 'note 1' }])
  expect((await t.mill.jobs.list({ kind: single }).page()).items).toMatchObject([{ input: 1 }])
})

test('workflow methods and run.transaction throw InvalidOptionError', async () => {
  const outcomes = await outcomesWith(([first, second, third]) => [
    first?.run.step('one', () => 1),
    second?.run.sleep('nap', '1s'),
    third?.run.transaction(async () => undefined),
  ])
  expect(outcomes).toEqual(
    ['step', 'sleep', 'transaction'].map((method) =>
      expect.stringContaining(`run.${method}() cannot be used in handleMany()`),
    ),
  )
})

test('middleware runs for each job, and the call is outside of its async context', async () => {
  await using t = await manualSetup()
  const storage = new AsyncLocalStorage()
  const seen: unknown[] = []
  const around: Middleware = ({ input }, next) =>
    storage.run(input, async () => {
      const result = await next()
      seen.push([storage.getStore(), result])
    })
  await t.mill.enqueueMany(double, [1, 2])
  const worker = t.mill.worker({ middleware: [around] }).handleMany(
    double,
    (jobs) => {
      seen.push(storage.getStore())
      return jobs.map(({ input }) => input * 2)
    },
    { size: 2 },
  )
  await worker.start()
  await untilRows(t, 'finished', 2)
  expect(seen).toEqual([undefined, [1, 2], [2, 4]])
})

const filter: Middleware = async ({ input, run }, next) => {
  if (input === 0) throw new Error('denied')
  return input === 3 ? run.pause({ for: '1h' }) : next()
}

test('a job that its middleware fails or pauses is left out of the call', async () => {
  await using t = await manualSetup()
  const calls: number[][] = []
  await t.mill.enqueueMany(index, numbers(4))
  const options = { size: 4, middleware: [filter] }
  const worker = t.mill.worker()
  await worker.handleMany(index, (jobs) => void calls.push(inputsOf(jobs)), options).start()
  expect(await firstOutcomes(t, 4)).toEqual(['retried: denied', 'completed', 'completed', 'paused'])
  expect(calls).toEqual([[1, 2]])
})

test('middleware that lets one job pass at a time gets all done', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  let last: Promise<unknown> = Promise.resolve()
  const oneByOne: Middleware = (_context, proceed) => (last = last.then(proceed))
  const calls: number[][] = []
  await t.mill.enqueueMany(index, numbers(3))
  const worker = t.mill.worker({ middleware: [oneByOne] })
  await worker.handleMany(index, (jobs) => void calls.push(inputsOf(jobs)), { size: 3 }).start()
  await untilRows(t, 'finished', 3)
  expect(calls).toEqual([[0], [1], [2]])
})

test('next() rejects for a job that times out while it waits for the call', async () => {
  await using t = await manualSetup()
  const errors: unknown[] = []
  const calls: number[][] = []
  const during: Middleware = async ({ input }, next) => {
    if (input === 1) {
      await Promise.resolve()
      t.clock.advance(1_000)
    }
    return next().catch((error: unknown) => errors.push(error))
  }
  await t.mill.enqueue(index, 0, { timeout: '1s' })
  await t.mill.enqueue(index, 1)
  const worker = t.mill.worker({ middleware: [during] })
  await worker.handleMany(index, (jobs) => void calls.push(inputsOf(jobs)), { size: 2 }).start()
  await firstOutcomes(t, 2)
  expect(calls).toEqual([[1]])
  expect(errors).toMatchObject([{ name: 'RunTimeoutError' }])
})

/** A running batch of three jobs, which waits for a gate. */
async function runningBatch() {
  const t = await manualSetup()
  const held = gate()
  let call: { jobs: readonly BatchJob<typeof index>[]; batch: Batch } | undefined
  await t.mill.enqueueMany(index, numbers(3), { lease: '3s' })
  const worker = t.mill.worker({ abort: 'at-stop' }).handleMany(
    index,
    async (jobs, batch) => {
      call ??= { jobs, batch }
      await held.enter('batch')
      return jobs.map(({ run }) => (run.signal.aborted ? run.signal.reason : undefined))
    },
    { size: 3 },
  )
  await worker.start()
  const { jobs, batch } = await until(() => call)
  return {
    t,
    held,
    worker,
    batch,
    ids: jobs.map(({ run }) => run.id),
    aborted: () => jobs.map(({ run }) => run.signal.reason?.name),
    async [Symbol.asyncDispose]() {
      held.open()
      await t.close()
    },
  }
}

test('a cancel aborts the signal of that job only, and the others complete', async () => {
  await using running = await runningBatch()
  const { t, ids, aborted, batch, held } = running
  await t.mill.jobs.cancel(ids.slice(1, 2))
  await until(() => aborted()[1])
  expect(aborted()).toEqual([undefined, 'CancelledError', undefined])
  expect(batch.signal.aborted).toBe(false)
  held.open()
  expect(await firstOutcomes(t, 3)).toEqual([
    'completed',
    expect.stringMatching(/^cancelled/),
    'completed',
  ])
})

test('a lost lease aborts the signal of that job only, and its outcome is not written', async () => {
  await using running = await runningBatch()
  const { t, ids, aborted, batch, held } = running
  await t.sql.query(`update leases set worker = 'other', run = 2 where job_id = $1`, [ids[1]])
  t.clock.advance(1_100)
  await until(() => aborted()[1])
  expect(aborted()).toEqual([undefined, 'LeaseLostError', undefined])
  expect(batch.signal.aborted).toBe(false)
  held.open()
  await untilRows(t, 'finished', 2)
  await running.worker.stop()
  expect((await t.sql.query('select worker from leases')).rows).toEqual([{ worker: 'other' }])
})

test('the signal of the batch aborts when no job is left', async () => {
  await using running = await runningBatch()
  const isAborted = once(running.batch.signal, 'abort')
  await running.t.mill.jobs.cancel(running.ids)
  await isAborted
  expect(running.aborted()).toEqual(thrice('CancelledError'))
})

test('a shutdown aborts the signal of the batch, and its jobs are released', async () => {
  await using running = await runningBatch()
  const { t, batch, held, worker } = running
  const isAborted = once(batch.signal, 'abort')
  const stopped = worker.stop()
  await isAborted
  expect(batch.signal.reason).toBeInstanceOf(ShutdownError)
  held.open()
  await stopped
  expect(await firstOutcomes(t, 3)).toEqual(thrice('released'))
  await assertRunsRecordedOnce(t.sql, t.schema)
})
