import { EventEmitter, once } from 'node:events'
import { describe, expect, test } from 'vitest'
import {
  defineHandlers,
  defineJob,
  defineOutbox,
  GiveUp,
  RateLimited,
  RetryIn,
  ShutdownError,
  typed,
} from '../../src/index.ts'
import type { CircuitBreaker, Run } from '../../src/index.ts'
import { runHandler } from '../../src/testing/index.ts'
import type { RunReport, TestMill } from '../../src/testing/index.ts'
import { NOON } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import {
  breakerWith,
  countOf,
  hang,
  openMill,
  UNAVAILABLE,
  unavailable,
  untilAborted,
} from './provider.ts'

const input = typed<string>()
const queue = 'provider'
const call = defineJob('call', { input, queue, retry: { failures: 10 } })
const NAMES = 'abcdefgh'.split('')
const now = new Date(NOON)

const inputsOf = (runs: readonly RunReport[]): string => runs.map((run) => run.input).join('')
const failing = (breaker: CircuitBreaker) =>
  defineHandlers().handle(call, (_name, run) => breaker(run, unavailable))

/** Runs the function as a handler, without a database. */
function runWith(handler: (run: Run) => Promise<unknown>, options = {}) {
  const handlers = defineHandlers().handle(call, async (_name, run) => void (await handler(run)))
  return runHandler(handlers, call, 'a', { now, ...options })
}

/** A provider that is down for this many seconds. */
function providerOf(mill: TestMill, seconds: number) {
  const provider = {
    refused: 0,
    accepted: [] as string[],
    async request(name: string) {
      if (mill.now.getTime() >= NOON + seconds * 1_000) return void provider.accepted.push(name)
      provider.refused += 1
      throw UNAVAILABLE
    },
  }
  return provider
}

describe('counting', () => {
  test('the fifth error holds the queue for 30 seconds, and all jobs complete after the outage', async () => {
    await using mill = await openMill()
    const [breaker, provider] = [breakerWith(), providerOf(mill, 1_801)]
    await mill.enqueueMany(call, NAMES)
    const handlers = defineHandlers().handle(call, (name, run) =>
      breaker(run, () => provider.request(name)),
    )
    expect(inputsOf(await mill.drain(handlers, { for: '29s' }))).toBe('abcde')
    await mill.drain(handlers, { for: '1801s' })
    expect(provider.refused).toBe(5 + 60)
    expect(await countOf(mill, 'completed')).toBe(8)
  })

  test('a success starts the count again, and another error neither counts nor does that', async () => {
    await using mill = await openMill()
    const breaker = breakerWith({ threshold: 2, hold: '1h' })
    await mill.enqueueMany(call, 'd+d??d+'.split(''))
    const handlers = defineHandlers().handle(call, (name, run) =>
      breaker(run, () => {
        if (name !== '+') throw name === 'd' ? UNAVAILABLE : new Error('status 400')
      }),
    )
    const runs = await mill.drain(handlers, { for: '59m' })
    expect(inputsOf(runs)).toBe('d+d??d')
    expect(runs.at(-1)?.error?.outageUntil).toBe(NOON + 3_600_000)
  })

  test.each([
    ['group', 'abAB'],
    ['queue', 'ab'],
  ] as const)('the scope %s is counted and held', async (scope, expected) => {
    await using mill = await openMill()
    for (const name of 'abABab') await mill.enqueue(call, name, { group: name.toLowerCase() })
    const runs = await mill.drain(failing(breakerWith({ threshold: 2, scope })))
    expect(runs).toHaveLength(expected.length)
    expect(new Set(inputsOf(runs))).toEqual(new Set(expected))
  })

  test('queues and clients have counts of their own', async () => {
    const handlers = failing(breakerWith({ threshold: 2 }))
    for (const _client of [1, 2]) {
      await using mill = await openMill()
      await mill.enqueue(call, 'a')
      await mill.enqueue(call, 'b', { queue: 'other' })
      const runs = await mill.drain(handlers)
      expect(runs.map(({ error }) => error?.outageUntil)).toEqual([undefined, undefined])
    }
  })

  test('it keeps the 10 000 latest counts', async () => {
    const breaker = breakerWith({ threshold: 2 })
    const isHeld: boolean[] = []
    await runWith(async (run) => {
      // One run stands in for the jobs of many groups.
      const fail = (group: number) =>
        breaker(Object.assign(run, { group: String(group) }), unavailable).catch(
          (error: unknown) => error instanceof RateLimited,
        )
      for (let group = 0; group <= 10_000; group += 1) await fail(group)
      isHeld.push(await fail(1), await fail(0))
    })
    expect(isHeld).toEqual([true, false])
  })

  test.each([new GiveUp('no'), new RetryIn('1m'), new RateLimited('1m')])(
    'it leaves $name alone',
    async (control) => {
      const breaker = breakerWith({ threshold: 1, isDown: () => true })
      let thrown: unknown
      await runWith((run) =>
        breaker(run, () => Promise.reject(control)).catch(
          (caught: unknown) => void (thrown = caught),
        ),
      )
      expect(thrown).toBe(control)
    },
  )
})

describe('timeouts and aborts', () => {
  test('the timeout aborts the signal, and ends a request that ignores it', async () => {
    const breaker = breakerWith({ threshold: 1, timeout: 1 })
    let seen: AbortSignal | undefined
    const report = await runWith((run) =>
      breaker(run, (signal) => new Promise(() => (seen = signal))),
    )
    expect(seen?.reason).toBeInstanceOf(DOMException)
    expect(report).toMatchObject({
      outcome: 'retried',
      dueAt: new Date(NOON + 30_000),
      error: { name: 'TimeoutError', message: 'the request took longer than its timeout of 1 ms' },
    })
  })

  test('a timeout is an ordinary failure unless isDown accepts it', async () => {
    const breaker = breakerWith({ threshold: 1, timeout: 1, isDown: () => false })
    const report = await runWith((run) => breaker(run, () => new Promise(() => {})), {
      failures: 49,
    })
    expect(report).toMatchObject({ outcome: 'dead', error: { name: 'TimeoutError' } })
  })

  test('the timeout ends with the request', async () => {
    await using mill = await openMill()
    let seen: AbortSignal | undefined
    const breaker = breakerWith()
    await mill.enqueue(call, 'a')
    const handlers = defineHandlers().handle(call, (_name, run) =>
      breaker(run, (signal) => void (seen = signal)),
    )
    await mill.drain(handlers, { for: '1m' })
    expect(seen?.aborted).toBe(false)
  })

  test.each([
    ['released', (signal: AbortSignal) => signal.throwIfAborted()],
    ['released', unavailable],
    ['completed', () => undefined],
  ])('an abort of the run is no outage, and keeps a late result: %s', async (outcome, respond) => {
    const breaker = breakerWith({ threshold: 1, isDown: () => true })
    const shutdown = new AbortController()
    const report = await runWith(
      (run) =>
        breaker(run, async (signal) => {
          await Promise.resolve()
          shutdown.abort(new ShutdownError())
          return respond(signal)
        }),
      { signal: shutdown.signal },
    )
    expect(report.outcome).toBe(outcome)
  })

  test('the timeout of a step aborts the request, and is no outage', async () => {
    const breaker = breakerWith({ threshold: 1 })
    let thrown: unknown
    await runWith((run) =>
      run.step(
        'call',
        () =>
          breaker(run, untilAborted)
            .catch((caught: unknown) => void (thrown = caught))
            .then(String),
        {
          timeout: 1,
        },
      ),
    )
    await until(() => thrown !== undefined)
    expect(String(thrown)).toContain('TimeoutError: the step "call"')
  })

  for (const shape of ['a job', 'a step']) {
    test(
      `expires ends ${shape} whose requests always time out`,
      slowUnless(shape === 'a job'),
      async () => {
        await using mill = await openMill()
        const breaker = breakerWith({ threshold: 1 })
        const { id } = await mill.enqueue(call, 'a', { expires: '10m' })
        const handlers = defineHandlers().handle(call, (_name, run) => {
          const request = (): Promise<void> => breaker(run, () => hang(mill))
          return shape === 'a job' ? request() : run.step('call', request)
        })
        expect(await mill.drain(handlers, { for: '11m' })).toHaveLength(15)
        expect(await mill.jobs.get(id)).toMatchObject({ state: 'dead', reason: 'expired' })
        expect(await mill.health.attention()).toContainEqual(
          expect.objectContaining({ subject: 'call', level: 'error' }),
        )
      },
    )
  }
})

describe('work that may fail only once', () => {
  const replayed = { retry: { failures: 1, crashes: 100 } }

  for (const [title, options, step] of [
    ['a job with failures: 1', { retry: { failures: 1 } }, null],
    ['an at-most-once job', { retry: { failures: 1, crashes: 1 } }, null],
    ['a job that repeats only after a crash', replayed, null],
    ['a step with atMostOnce', {}, { atMostOnce: true }],
    ['a step with failures: 1', {}, { retry: { failures: 1 } }],
    ['a step with the limit of its job', replayed, {}],
    ['a step with the limit of its kind', { steps: { retry: { failures: 1 } } }, {}],
    ['a step of an at-most-once job', { retry: { failures: 1, crashes: 1 } }, { timeout: '1h' }],
  ] as const) {
    test(
      `${title} is not repeated after a lost response, and sets the hold`,
      slowUnless(/^(a job with failures|an at-most-once job|a step with atMostOnce)/.test(title)),
      async () => {
        await using mill = await openMill()
        const pay = defineJob('pay', { input, queue, ...options })
        const breaker = breakerWith({ threshold: 1, hold: '1h' })
        const charged: string[] = []
        const { id } = await mill.enqueue(pay, 'a')
        await mill.enqueue(pay, 'b')
        const handlers = defineHandlers().handle(pay, (name, run) => {
          const charge = (): Promise<void> => breaker(run, () => (charged.push(name), hang(mill)))
          return step === null ? charge() : run.step('charge', charge, step)
        })
        await mill.drain(handlers, { for: '59m' })
        expect(charged).toEqual(['a'])
        await mill.drain(handlers, { for: '3h' })
        expect(charged).toEqual(['a', 'b'])
        expect(await mill.jobs.get(id)).toMatchObject({
          state: 'dead',
          error: { message: expect.stringContaining('the request took longer than its timeout') },
        })
      },
    )
  }

  test('a step is not repeated if a limiter makes its request in the context of the handler', async () => {
    const breaker = breakerWith({ threshold: 1 })
    const report = await runWith((run) => {
      const limiter = new EventEmitter()
      const response = once(limiter, 'turn').then(() => breaker(run, unavailable))
      return run.step('charge', () => (limiter.emit('turn'), response), { atMostOnce: true })
    })
    expect(report.outcome).toBe('dead')
  })

  test('a shutdown does not abort the request of an atMostOnce step', async () => {
    const shutdown = new AbortController()
    const aborted: boolean[] = []
    const request = (signal: AbortSignal): void => {
      shutdown.abort(new ShutdownError())
      aborted.push(signal.aborted)
    }
    await runWith(
      (run) => run.step('charge', () => breakerWith()(run, request), { atMostOnce: true }),
      { signal: shutdown.signal },
    )
    expect(aborted).toEqual([false])
  })

  test('one such job keeps its batch from being repeated without a failure', async () => {
    await using mill = await openMill()
    const breaker = breakerWith({ threshold: 1 })
    await mill.enqueue(call, 'a')
    await mill.enqueue(call, 'b', { retry: { failures: 1 } })
    const handlers = defineHandlers().handleMany(
      call,
      ([first], batch) => breaker(first?.run ?? batch, unavailable),
      { size: 2 },
    )
    const runs = await mill.drain(handlers, { for: '29s' })
    expect(runs.map(({ outcome }) => outcome)).toEqual(['retried', 'dead'])
  })
})

describe('other handlers', () => {
  for (const [title, options] of [
    ['the defaults', {}],
    [
      'a job limit of 1',
      { retry: { failures: 1, crashes: 100 }, steps: { retry: { failures: 2 } } },
    ],
  ] as const) {
    test(
      `a step with ${title} keeps its attempts, and its handler sees no error`,
      slowUnless(title === 'the defaults'),
      async () => {
        await using mill = await openMill()
        const flow = defineJob('flow', { input, queue, ...options })
        const [breaker, provider] = [breakerWith({ threshold: 1 }), providerOf(mill, 600)]
        await mill.enqueue(flow, 'a')
        const handlers = defineHandlers().handle(flow, async (name, run) => {
          await run
            .step('call', () => breaker(run, () => provider.request(name)))
            .catch(() => provider.accepted.push('refund'))
        })
        await mill.drain(handlers, { for: '10m' })
        expect(provider).toMatchObject({ refused: 20, accepted: ['a'] })
      },
    )
  }

  test('an outbox keeps its messages and their order', async () => {
    await using mill = await openMill()
    const outbox = defineOutbox('hooks', {
      message: input,
      key: () => 'k',
      onDead: 'continue',
      retry: { failures: 2 },
    })
    const [breaker, provider] = [breakerWith({ threshold: 2 }), providerOf(mill, 300)]
    for (const name of 'abc') await mill.send(outbox, name)
    const handlers = defineHandlers().deliver(outbox, (name, delivery) =>
      breaker(delivery, () => provider.request(name)),
    )
    await mill.drain(handlers, { for: '6m' })
    expect(provider.accepted).toEqual('abc'.split(''))
  })

  test('a batch counts once, for its queue', async () => {
    await using mill = await openMill()
    const [breaker, provider] = [breakerWith({ threshold: 2 }), providerOf(mill, 60)]
    for (const name of NAMES) await mill.enqueue(call, name, { group: name })
    const handlers = defineHandlers().handleMany(
      call,
      (_jobs, batch) => breaker(batch, () => provider.request('batch')),
      { size: 2 },
    )
    expect(await mill.drain(handlers, { for: '29s' })).toHaveLength(4)
    await mill.drain(handlers, { for: '31s' })
    expect(await countOf(mill, 'completed')).toBe(8)
  })
})

test('an abort of the run still reaches a response whose body is read after the breaker', async () => {
  const stop = new AbortController()
  const isAborted: boolean[] = []
  await runWith(
    async (run) => {
      const signals: AbortSignal[] = []
      await breakerWith()(run, (signal) => (signals.push(signal), new Response('page')))
      stop.abort()
      isAborted.push(...signals.map(({ aborted }) => aborted))
    },
    { signal: stop.signal },
  )
  expect(isAborted).toEqual([true])
})
