// @module-tag slow
import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { DatabaseError, defineJob, defineOutbox, InvalidOptionError } from '../../../src/index.ts'
import { RateLimited, typed } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { gate } from '../../support/gate.ts'
import { assertRunsRecordedOnce, countRows, manualSetup, setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const task = defineJob('task', { input: typed<number>() })
const tick = defineJob('tick')
const IDLE = { until: 'idle' } as const
const numbers = (length: number): number[] => Array.from({ length }, (_, index) => index)
const nothing = (): undefined => undefined

test('another value of until is refused', async () => {
  await using t = await manualSetup()
  const worker = t.mill.worker().handle(tick, nothing)
  // @ts-expect-error -- not a valid value
  await expect(worker.run({ until: 'empty' })).rejects.toThrow(InvalidOptionError)
})

test('it runs what is due and what that enqueues, and leaves all other jobs', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(task, [3, -1])
  await t.mill.enqueue(task, 0, { delay: '1s' })
  await t.mill.enqueue(task, 0, { queue: 'other' })
  await t.mill.enqueue(task, 0, { queue: 'paused' })
  await t.mill.enqueue(tick)
  await t.mill.queues.pause('paused')
  const worker = t.mill.worker({ queues: ['default', 'paused'] }).handle(task, (n, run) => {
    if (n < 0) throw new Error('it is retried later')
    if (n > 0) void run.enqueue(task, n - 1)
  })
  await worker.run(IDLE)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 5, leases: 0, finished: 4 })
  expect(await t.mill.workers.list()).toMatchObject([{ isAlive: false, isStopped: true }])
})

test('it runs a job that became due meanwhile, without a notification', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  await t.mill.enqueue(task, 1)
  const worker = t.mill.worker({ queues: 'all' }).handle(task, async (n) => {
    if (n === 2) return
    await t.sql.query('begin')
    await t.mill.in(t.sql).enqueue(task, 2, { queue: 'new', group: 'a' })
    await t.sql.query('commit')
  })
  await worker.run(IDLE)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ finished: 2 })
})

test('it fires the schedules that are due at its start, and no later times', async () => {
  await using t = await manualSetup()
  const keyed = defineJob('keyed', { dedup: { key: () => 'one' } })
  await t.mill.schedule('plain', { kind: tick, every: '1s', overlap: 'allow' })
  await t.mill.schedule('keyed', { kind: keyed, every: '1s' })
  t.clock.advance(1_000)
  const worker = t.mill
    .worker()
    .handle(tick, () => t.clock.advance(1_000))
    .handle(keyed, nothing)
  await worker.run(IDLE)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 2, finished: 2 })
})

test('it ends lost and expired jobs, runs their hooks, and deletes old records', async () => {
  await using t = await manualSetup()
  const onDead = defineJob('on-dead', { input: typed<unknown>() })
  const expiring = defineJob('expiring', { whenDead: onDead })
  const lost = defineJob('lost', { whenDead: onDead })
  const brief = defineJob('brief', { keep: { completed: '1s' } })
  await t.mill.enqueue(brief)
  await t.mill.worker().handle(brief, nothing).run(IDLE)
  await t.mill.enqueue(lost, undefined, { retry: { failures: 1 } })
  await t.mill.enqueue(expiring, undefined, { expires: '1s' })
  await t.mill.claim({ kinds: [lost] })
  t.clock.leap(3_600_000)
  await t.mill.worker().handle(onDead, nothing).run(IDLE)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 4, finished: 4 })
})

test('it continues a workflow until that sleeps', async () => {
  await using t = await setup({ wake: 'poll' })
  const parent = defineJob('parent')
  const reached: string[] = []
  const create = () =>
    t.mill
      .worker()
      .handle(task, async (n, run) => void (n === 0 && (await run.sleep('long', '1h'))))
      .handle(parent, async (_, run) => {
        await run.call(task, 1)
        await Promise.race([
          run.call(task, 2, { name: 'fast' }),
          run.call(task, 0, { name: 'slow' }),
        ])
        await run.step('note', () => void reached.push('end'))
        await run.sleep('rest', '1h')
      })
  await t.mill.enqueue(parent)
  await create().run(IDLE)
  expect(reached).toEqual(['end'])
  await create().run(IDLE)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 2, finished: 2 })
})

test('it delivers all messages of an outbox key', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  const outbox = defineOutbox('hooks', { message: typed<number>() })
  for (const n of numbers(4)) await t.mill.send(outbox, n, { key: 'a' })
  const sent: number[] = []
  const worker = t.mill.worker().deliver(outbox, async (n) => {
    sent.push(n)
    if (n === 3) await t.mill.send(outbox, 4, { key: 'b' })
  })
  await worker.run(IDLE)
  expect(sent).toEqual(numbers(5))
})

test('a batch does not wait for more jobs', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(task, numbers(7))
  const sizes: number[] = []
  const worker = t.mill
    .worker()
    .handleMany(task, (jobs) => void sizes.push(jobs.length), { size: 5, within: '1m' })
  await worker.run(IDLE)
  expect(sizes).toEqual([5, 2])
})

test('it keeps to a fast rate, and leaves slow and held queues', async () => {
  await using t = await setup()
  await t.mill.queues.limit('fast', { rate: { limit: 1, per: '100ms' } })
  await t.mill.queues.limit('slow', { rate: { limit: 1, per: '1h' } })
  for (const queue of ['fast', 'slow', 'held'])
    await t.mill.enqueueMany(task, numbers(4), { queue, group: 'a' })
  const ran: string[] = []
  const worker = t.mill.worker({ queues: 'all', concurrency: 1 }).handle(task, (_, { queue }) => {
    if (queue === 'held') throw new RateLimited('1h')
    ran.push(queue)
  })
  await worker.run(IDLE)
  expect(ran.toSorted()).toEqual(['fast', 'fast', 'fast', 'fast', 'slow'])
})

test('it does not wait for the slot of a limit that another worker holds', async () => {
  await using t = await manualSetup()
  using runs = gate()
  await t.mill.queues.limit('default', { concurrency: 1 })
  await t.mill.enqueueMany(task, [1, 2])
  const other = t.mill.worker().handle(task, () => runs.enter(''))
  await other.start()
  await until(() => runs.now === 1)
  await t.mill.worker().handle(task, nothing).run(IDLE)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 1, leases: 1 })
})

test('several such workers together leave nothing', async () => {
  await using t = await setup()
  const parent = defineJob('parent', { limits: { concurrency: 3 }, queue: 'limited' })
  for (const _ of numbers(20)) await t.mill.enqueue(parent)
  await Promise.all(
    numbers(5).map(async () => {
      await using own = await setup({ schema: t.schema })
      await own.mill
        .worker({ concurrency: 2 })
        .handle(task, (n) => pause(n))
        .handle(parent, async (_, run) => {
          await Promise.all(numbers(3).map((n) => run.call(task, n, { name: `child ${n}` })))
        })
        .run(IDLE)
    }),
  )
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 80, finished: 80 })
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test('a signal stops it as any other worker', async () => {
  await using t = await manualSetup()
  using runs = gate()
  await t.mill.enqueueMany(task, [1, 2])
  const stop = new AbortController()
  const worker = t.mill.worker({ concurrency: 1 }).handle(task, () => runs.enter(''))
  const working = worker.run({ ...IDLE, signal: stop.signal })
  await until(() => runs.now === 1)
  stop.abort()
  runs.open()
  await working
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 1, finished: 1 })
})

test('it waits for a locked job, but not forever', async () => {
  const warnings: unknown[] = []
  const warn = (...values: unknown[]): void => void warnings.push(values)
  await using t = await setup({ logger: { ...console, warn } })
  await t.mill.enqueueMany(task, [1, 2])
  const [brief, long] = [await t.session(), await t.session()]
  for (const session of [brief, long])
    await session.query('begin; select from ready limit 1 for update skip locked')
  const working = t.mill.worker().handle(task, nothing).run(IDLE)
  await pause(200)
  await brief.query('rollback')
  await working
  await long.query('rollback')
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 1, finished: 1 })
  expect(JSON.stringify(warnings)).toContain('the worker ends although a job of queue')
})

test('it rejects if its statements keep failing', async () => {
  await using t = await setup()
  await t.sql.query('alter table ready rename to gone')
  await expect(t.mill.worker().handle(task, nothing).run(IDLE)).rejects.toThrow(DatabaseError)
  await t.sql.query('alter table gone rename to ready')
})

test('it ends on the frozen clock of the testing kit', async () => {
  await using mill = await testMill()
  const limited = defineJob('limited', { queue: 'api', limits: { rate: { limit: 1, per: '1s' } } })
  await mill.enqueue(limited)
  await mill.enqueue(limited)
  await mill.worker().handle(limited, nothing).run(IDLE)
  expect(await mill.enqueued(limited)).toHaveLength(1)
  mill.advance('2s')
  await mill.worker().handle(limited, nothing).run(IDLE)
  await mill.assertNoLeaks()
})
