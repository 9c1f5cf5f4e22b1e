import { expect, test } from 'vitest'
import {
  ClosedError,
  defineHandlers,
  defineJob,
  InvalidOptionError,
  ShutdownError,
  UnknownKindError,
} from '../../src/index.ts'
import type { Mill, WorkOptions } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { gate } from '../support/gate.ts'
import type { Gate } from '../support/gate.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit')
const handlers = defineHandlers().handle(visit, () => {})
const countListeners = (): number[] =>
  ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR2'].map((name) => process.listenerCount(name))

/** Starts `mill.work` with one run, which ends when the gate opens. */
async function startWork(mill: Mill, runs: Gate, options?: WorkOptions) {
  const signals: AbortSignal[] = []
  const busy = defineHandlers().handle(visit, async (_input, run) => {
    signals.push(run.signal)
    await runs.enter(run.id)
  })
  const { id } = await mill.enqueue(visit)
  const before = process.listeners('SIGTERM')
  const working = mill.work(busy, options)
  const added = process.listeners('SIGTERM').filter((each) => !before.includes(each))
  await until(() => runs.now === 1)
  // A real signal would also reach the test runner.
  const terminate = (): void => added.forEach((listener) => listener('SIGTERM'))
  return { id, working, terminate, signal: signals[0] }
}

test('its signal stops the worker, a running job finishes, and no listener remains', async () => {
  await using bench = await setup()
  using runs = gate()
  const before = countListeners()
  const stop = new AbortController()
  const options = { signal: stop.signal, abort: undefined }
  const { id, working, signal } = await startWork(bench.mill, runs, options)
  stop.abort()
  expect(signal?.aborted).toBe(false)
  runs.open()
  await working
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
  expect(countListeners()).toEqual(before)
})

test("with abort: 'at-stop', a stop aborts running jobs immediately", async () => {
  await using bench = await setup()
  using runs = gate()
  const stop = new AbortController()
  const started = await startWork(bench.mill, runs, { signal: stop.signal, abort: 'at-stop' })
  stop.abort()
  expect(started.signal?.reason).toBeInstanceOf(ShutdownError)
  runs.open()
  await started.working
})

test('a test client runs several lists, and closing it ends the call', async () => {
  await using mill = await testMill()
  const before = countListeners()
  const other = defineJob('other')
  const working = mill.work([handlers, defineHandlers().handle(other, () => {})])
  for (const { id } of [await mill.enqueue(visit), await mill.enqueue(other)])
    await until(async () => (await mill.jobs.get(id))?.state === 'completed')
  await mill.close()
  await working
  await expect(mill.work(handlers)).rejects.toThrow(ClosedError)
  expect(countListeners()).toEqual(before)
})

test('bad input and an aborted signal leave no worker and no listener', async () => {
  await using mill = await testMill()
  const before = countListeners()
  await expect(mill.work([])).rejects.toThrow('defineHandlers().handle(')
  await expect(mill.work(defineHandlers())).rejects.toThrow('defineHandlers().handle(')
  await expect(mill.work([handlers, handlers])).rejects.toThrow(UnknownKindError)
  await expect(mill.work(handlers, { concurrency: 0 })).rejects.toThrow(InvalidOptionError)
  // @ts-expect-error -- not a list of handlers
  await expect(mill.work(visit)).rejects.toThrow('what defineHandlers() returned')
  // @ts-expect-error -- misspelt
  await expect(mill.work(handlers, { singal: 1 })).rejects.toThrow('work() has no such option')
  // @ts-expect-error -- the controller instead of its signal
  const withController = mill.work(handlers, { signal: new AbortController() })
  await expect(withController).rejects.toThrow('controller.signal')
  await mill.work(handlers, { signal: AbortSignal.abort() })
  expect(countListeners()).toEqual(before)
  await mill.assertNoLeaks()
})

test('after SIGTERM, a job is aborted and released only when the grace period ends', async () => {
  await using bench = await manualSetup()
  using runs = gate()
  const before = countListeners()
  const options = { grace: '5s', signal: new AbortController().signal } as const
  const { id, working, terminate, signal } = await startWork(bench.mill, runs, options)
  terminate()
  bench.clock.advance(4_999)
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'running' })
  expect(signal?.aborted).toBe(false)
  bench.clock.advance(1)
  await working
  expect(signal?.reason).toBeInstanceOf(ShutdownError)
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  await until(() => process.listenerCount('SIGTERM') === before[0])
})

test('a stop while the client is closing does not end the grace period', async () => {
  await using bench = await setup()
  using runs = gate()
  const stop = new AbortController()
  const { id, working, signal } = await startWork(bench.mill, runs, { signal: stop.signal })
  const closed = bench.mill.close()
  stop.abort()
  await using other = await setup({ schema: bench.schema })
  expect(signal?.aborted).toBe(false)
  runs.open()
  await Promise.all([working, closed])
  expect(await other.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
})
