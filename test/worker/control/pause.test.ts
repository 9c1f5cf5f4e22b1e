import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from '../../../src/index.ts'
import type { Middleware, Mill, Run, Worker } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { gate } from '../../support/gate.ts'
import { countRows, manualSetup } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'

const task = defineJob('task', { input: typed<number>() })
const slow = defineJob('slow')

/** Whether the promise is still pending after several checks of the worker. */
function isPending(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => false), pause(60, true)])
}

test('pause waits for the runs and their records, and nothing starts until resume', async () => {
  await using t = await manualSetup()
  using runs = gate()
  const worker = t.mill.worker({ concurrency: 2 }).handle(task, async (_, run) => {
    await runs.enter('')
    run.signal.throwIfAborted()
  })
  await t.mill.enqueueMany(task, [1, 2, 3])
  await worker.start()
  await until(() => runs.now === 2)
  const paused = worker.pause()
  expect([worker.isPaused, await isPending(paused)]).toEqual([true, true])
  runs.open()
  await paused
  const { id } = await t.mill.enqueue(task, 4)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 2, leases: 0, finished: 2 })
  expect(await t.mill.workers.list()).toMatchObject([{ isAlive: true, isPaused: true }])
  expect((await t.mill.jobs.explain(id)).reasons[0]).toMatchObject({ code: 'no-worker' })
  worker.resume()
  await until(() => runs.names.length === 4)
  await until(async () => (await t.mill.workers.list())[0]?.isPaused === undefined)
})

test('a worker that is paused before its start fires schedules, and takes no job', async () => {
  await using t = await manualSetup()
  let calls = 0
  const worker = t.mill.worker().handle(slow, () => void (calls += 1))
  await t.mill.schedule('minutely', { kind: slow, every: '1m', overlap: 'allow' })
  await worker.pause()
  t.clock.advance(60_000)
  await worker.start()
  await until(async () => (await countRows(t.sql, t.schema)).ready === 1)
  await worker.pause()
  expect(calls).toBe(0)
  worker.resume()
  await until(() => calls === 1)
})

test('another worker gets the prefetched jobs and the forming batch of a paused one', async () => {
  await using t = await manualSetup()
  using runs = gate()
  const worker = t.mill
    .worker({ concurrency: 2 })
    .handle(task, (n) => (n === 30 ? runs.enter('') : undefined))
    .handleMany(slow, () => undefined, { size: 10, within: '1m' })
  await t.mill.enqueue(slow)
  await worker.start()
  await until(async () => (await countRows(t.sql, t.schema)).leases === 1)
  await t.mill.enqueueMany(
    task,
    Array.from({ length: 100 }, (_, n) => n),
  )
  await until(() => runs.now === 1)
  const other = t.mill
    .worker()
    .handle(task, () => undefined)
    .handle(slow, () => undefined)
  await other.start()
  void worker.pause()
  await until(async () => (await countRows(t.sql, t.schema)).finished === 100)
})

test('resume ends a pending pause, and so does the end of a stop', async () => {
  await using t = await manualSetup()
  using runs = gate()
  const worker = t.mill.worker().handle(slow, () => runs.enter(''))
  await t.mill.enqueue(slow)
  await worker.start()
  await until(() => runs.now === 1)
  const first = worker.pause()
  worker.resume()
  const second = worker.pause()
  await first
  expect(await isPending(second)).toBe(true)
  await Promise.all([worker.stop({ grace: 0 }), second])
  await worker.pause()
  worker.resume()
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 1 })
})

const passOn: Middleware = (_, next) => next()
const outbox = defineOutbox('hooks', { message: typed<number>() })
type Place = (worker: Worker, call: () => Promise<void>, mill: Mill) => unknown

const inHandler =
  (handler: (call: () => Promise<void>, run: Run, mill: Mill) => Promise<unknown>): Place =>
  (worker, call, mill) =>
    worker.handle(task, async (_, run) => void (await handler(call, run, mill)))

const places: Readonly<Record<string, Place>> = {
  'a handler': (worker, call) => worker.handle(task, call),
  'a handler, after a timer': inHandler((call) => pause(1).then(call)),
  'a handler that awaits it later': inHandler(async (call) => {
    const paused = call()
    await pause(20)
    await paused
  }),
  'a handler, in a race': inHandler((call) => Promise.race([call(), new Promise(() => undefined)])),
  'a timing wrapper': inHandler((call) => {
    const result = call()
    void result.finally(() => undefined)
    return result
  }),
  'a callback': inHandler(
    (call) => new Promise((resolve) => setImmediate(() => void call().then(() => resolve(null)))),
  ),
  'a deferred function': inHandler(async (call, run) => run.defer(call)),
  'a handler with middleware': (worker, call) =>
    worker.handle(task, call, { middleware: [passOn, passOn] }),
  middleware: (worker, call) =>
    worker.handle(task, () => undefined, {
      middleware: [passOn, (_, next) => next().then(async (result) => (await call(), result))],
    }),
  'a batch handler': (worker, call) => worker.handleMany(task, call, { size: 5 }),
  'a step': inHandler((call, run) => run.step('pause', call)),
  'a transaction': inHandler((call, run) => run.transaction(call)),
  'a named transaction': inHandler((call, run) => run.transaction('pause', call)),
  'a lock': inHandler((call, run, mill) => mill.withLock(run.id, { ttl: '1m' }, call)),
}

const QUICK_PLACES = new Set(['a handler', 'a timing wrapper', 'a batch handler', 'a transaction'])

for (const [name, place] of Object.entries(places)) {
  test(
    `pause in ${name} waits only for other runs`,
    slowUnless(QUICK_PLACES.has(name)),
    async () => {
      await using t = await manualSetup()
      using runs = gate()
      const seen: number[] = []
      const worker = t.mill.worker()
      worker.handle(slow, () => runs.enter(''))
      async function call(): Promise<void> {
        await worker.pause()
        seen.push(runs.now)
      }
      place(worker, call, t.mill)
      await t.mill.enqueue(slow)
      await worker.start()
      await until(() => runs.now === 1)
      await t.mill.enqueueMany(task, [1, 2])
      await until(() => worker.isPaused)
      const fromOutside = worker.pause()
      expect(await isPending(fromOutside)).toBe(true)
      runs.open()
      await until(() => seen.length > 0)
      await fromOutside
      expect(new Set(seen)).toEqual(new Set([0]))
      expect(await countRows(t.sql, t.schema)).toMatchObject({ leases: 0 })
    },
  )
}

test('two runs that both await pause continue together', async () => {
  await using t = await manualSetup()
  using before = gate()
  using after = gate()
  const worker: Worker<string> = t.mill.worker().handle(task, async () => {
    await before.enter('')
    await worker.pause()
    await after.enter('')
  })
  await t.mill.enqueueMany(task, [1, 2])
  await worker.start()
  await until(() => before.now === 2)
  before.open()
  await until(() => after.now === 2)
})

test('a run that calls pause without awaiting it is waited for, by runs and outside code that share its promise', async () => {
  await using t = await manualSetup()
  using before = gate()
  using caller = gate()
  let paused = Promise.resolve()
  let hasContinued = false
  const worker = t.mill.worker()
  worker.handle(task, async () => {
    await before.enter('')
    await paused
    hasContinued = true
  })
  worker.handle(slow, async () => {
    await until(() => before.now === 1)
    paused = worker.pause().catch(() => undefined)
    before.open()
    await caller.enter('')
  })
  await Promise.all([t.mill.enqueue(task, 1), t.mill.enqueue(slow)])
  await worker.start()
  await until(async () => (await t.mill.workers.list())[0]?.isPaused)
  expect([await isPending(paused), hasContinued]).toEqual([true, false])
  caller.open()
  await paused
  expect(await countRows(t.sql, t.schema)).toMatchObject({ leases: 0, finished: 2 })
})

test('a timer that outlives its run waits for all runs', async () => {
  await using t = await manualSetup()
  using timer = gate()
  using runs = gate()
  let paused = Promise.resolve()
  const worker: Worker<string> = t.mill.worker().handle(task, async (n) => {
    if (n === 1) paused = timer.enter('').then(() => worker.pause())
    else await worker.pause().then(() => runs.enter(''))
  })
  await t.mill.enqueueMany(task, [1, 2])
  await worker.start()
  timer.open()
  await until(() => runs.now === 1)
  expect(await isPending(paused)).toBe(true)
  runs.open()
  await paused
})

test('a handler of another worker waits for all runs', async () => {
  await using t = await manualSetup()
  using runs = gate()
  let isDone = false
  const worker = t.mill.worker().handle(slow, () => runs.enter(''))
  await t.mill.enqueue(slow)
  await worker.start()
  await until(() => runs.now === 1)
  await t.mill.enqueue(task, 1)
  const admin = t.mill.worker().handle(task, async () => {
    await worker.pause()
    isDone = true
  })
  await admin.start()
  await until(() => worker.isPaused)
  await pause(60)
  expect(isDone).toBe(false)
  runs.open()
  await until(() => isDone)
})

test('a delivery may pause its worker, in the testing kit too', { tags: ['slow'] }, async () => {
  await using mill = await testMill()
  const worker: Worker<string> = mill.worker().deliver(outbox, () => worker.pause())
  await mill.send(outbox, 1)
  await worker.run({ until: 'idle' })
  expect(await mill.jobs.count({ state: 'completed' })).toEqual({ value: 1, exact: true })
  await mill.assertNoLeaks()
})

test('the finding about a missing worker says that one is paused', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const worker = t.mill.worker().handle(task, () => undefined)
  await worker.pause()
  await worker.start()
  await t.mill.enqueue(task, 1)
  await until(async () => (await t.mill.workers.list()).some(({ isPaused }) => isPaused))
  await t.sql.query(`update ready set due_at = due_at - interval '1 hour'`)
  expect(await t.mill.health.attention()).toContainEqual(
    expect.objectContaining({ code: 'no-worker', cure: expect.stringContaining('resume()') }),
  )
})
