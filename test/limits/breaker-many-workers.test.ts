import { AsyncResource } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'
import { expect, test } from 'vitest'
import { circuitBreaker, defineHandlers, defineJob, typed } from '../../src/index.ts'
import type { CircuitBreaker, CircuitBreakerOptions, Run } from '../../src/index.ts'
import type { TestMill } from '../../src/testing/index.ts'
import { NOON } from '../support/mill.ts'
import { countOf, openMill, UNAVAILABLE, unavailable } from './provider.ts'

const input = typed<string>()
const retry = { failures: 10, backoff: { type: 'fixed', base: '10s', jitter: 0 } } as const
const call = defineJob('call', { input, queue: 'provider', retry })

/** Each process has its own breaker. They take turns, so that no count reaches the threshold before a job dies. */
function breakerOfWorkers(options?: CircuitBreakerOptions): CircuitBreaker {
  const breakers = Array.from({ length: 40 }, () => circuitBreaker(options))
  let turn = 0
  return (run, request) => (breakers[turn++ % breakers.length] ?? circuitBreaker())(run, request)
}

function downForFiveMinutes(mill: TestMill): () => void {
  return () => {
    if (mill.now.getTime() < NOON + 300_000) throw UNAVAILABLE
  }
}

test.each([10, 3, 2])('a lone job with %i attempts survives an outage', async (failures) => {
  await using mill = await openMill()
  const [breaker, request] = [breakerOfWorkers(), downForFiveMinutes(mill)]
  const { id } = await mill.enqueue(call, 'a', { retry: { ...retry, failures } })
  const isLast: boolean[] = []
  const handlers = defineHandlers().handle(call, (_name, run) => {
    isLast.push(run.isLastAttempt)
    return breaker(run, request)
  })
  await mill.drain(handlers, { for: '6m' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', failures: failures - 2 })
  expect(isLast).not.toContain(true)
})

test.each(['a step', 'a batch'])('%s survives an outage', async (shape) => {
  await using mill = await openMill()
  const [breaker, request] = [breakerOfWorkers(), downForFiveMinutes(mill)]
  await mill.enqueue(call, 'a')
  await mill.enqueue(call, 'b', { retry: { ...retry, failures: 3 } })
  const handlers =
    shape === 'a step'
      ? defineHandlers().handle(call, (_name, run) => run.step('call', () => breaker(run, request)))
      : defineHandlers().handleMany(call, (_jobs, batch) => breaker(batch, request), { size: 2 })
  await mill.drain(handlers, { for: '6m' })
  expect(await countOf(mill, 'completed')).toBe(2)
})

/** Runs a job with three attempts, while another job is due every five seconds, until this second. */
async function stateAmongOthers(
  handler: (name: string, run: Run) => Promise<void>,
  { untilSecond = 60, base = '10s' }: { untilSecond?: number; base?: '10s' | '1m' } = {},
): Promise<string | undefined> {
  await using mill = await openMill()
  for (let second = 0; second <= untilSecond; second += 5)
    await mill.enqueue(call, 'good', { delay: second * 1_000 })
  const backoff = { ...retry.backoff, base }
  const { id } = await mill.enqueue(call, 'bad', { delay: '1s', retry: { failures: 3, backoff } })
  await mill.drain(defineHandlers().handle(call, handler), { for: '3m' })
  return (await mill.jobs.get(id))?.state
}

const requestOf = (name: string) => (name === 'bad' ? unavailable : () => undefined)

test('a bad job among good ones dies, even if its own first request succeeds', async () => {
  const breaker = circuitBreaker()
  const state = await stateAmongOthers(async (name, run) => {
    await breaker(run, () => undefined)
    await breaker(run, requestOf(name))
  })
  expect(state).toBe('dead')
})

test('it also dies if the handler creates the breaker', async () => {
  expect(await stateAmongOthers((name, run) => circuitBreaker()(run, requestOf(name)))).toBe('dead')
})

test('the successes of another provider do not hide an outage', async () => {
  const [up, down] = [circuitBreaker(), circuitBreaker()]
  const state = await stateAmongOthers((name, run) =>
    (name === 'bad' ? down : up)(run, requestOf(name)),
  )
  expect(state).toBe('pending')
})

test('a success before the outage does not hide it, even with a long hold', async () => {
  const breaker = circuitBreaker({ hold: '1h' })
  const state = await stateAmongOthers((name, run) => breaker(run, requestOf(name)), {
    untilSecond: 0,
    base: '1m',
  })
  expect(state).toBe('pending')
})

test('a step keeps its attempts if a shared limiter makes its request outside the run', async () => {
  await using mill = await openMill()
  const flow = defineJob('flow', {
    queue: 'provider',
    retry: { failures: 1, crashes: 100 },
    steps: { retry: { ...retry, failures: 3 } },
  })
  const limiter = new AsyncResource('limiter')
  const [breaker, request] = [circuitBreaker({ threshold: 1 }), downForFiveMinutes(mill)]
  await mill.enqueue(flow)
  const handlers = defineHandlers().handle(flow, (_input, run) =>
    run.step('call', () => limiter.runInAsyncScope(() => breaker(run, request))),
  )
  await mill.drain(handlers, { for: '6m' })
  expect(await countOf(mill, 'completed')).toBe(1)
})

test('a request of the handler beside such a step is still not repeated', async () => {
  await using mill = await openMill()
  const flow = defineJob('flow', {
    queue: 'provider',
    retry: { failures: 1, crashes: 100 },
    steps: { retry },
  })
  const breaker = circuitBreaker({ threshold: 1 })
  await mill.enqueue(flow)
  const handlers = defineHandlers().handle(flow, async (_input, run) => {
    const events = new EventEmitter()
    const [started, answered] = [once(events, 'started'), once(events, 'answered')]
    const step = run.step('wait', async () => {
      events.emit('started')
      await answered
    })
    const request = started.then(() => breaker(run, unavailable))
    await Promise.all([step, request.finally(() => events.emit('answered'))])
  })
  expect(await mill.drain(handlers, { for: '6m' })).toMatchObject([{ outcome: 'dead' }])
})
