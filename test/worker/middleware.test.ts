import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, GiveUp, typed } from '../../src/index.ts'
import type { Handler, JournalEntry, Middleware } from '../../src/index.ts'
import { handledKind, handledKindsOf, withMiddleware } from '../../src/worker/handlers.ts'
import { collect } from '../support/collect.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const greet = defineJob('greet', {
  input: typed<string>(),
  result: typed<string>(),
  retry: { failures: 1 },
})
const other = defineJob('other', { input: typed<string>() })

/** Runs one job to its end. */
async function runWith(
  middleware: Middleware,
  handler: Handler<typeof greet>,
): Promise<{ job: unknown; runs: readonly JournalEntry[] }> {
  await using bench = await setup()
  const { mill } = bench
  await mill
    .worker({ middleware: [middleware] })
    .handle(greet, handler)
    .start()
  const { id } = await mill.enqueue(greet, 'ada')
  return { job: await mill.jobs.wait(id), runs: await collect(mill.jobs.journal(id)) }
}

function failedWith(text: string): object {
  return { job: { state: 'dead' }, runs: [{ error: { message: expect.stringContaining(text) } }] }
}

const pauseOnce: Middleware = ({ run }, next) =>
  run.number === 1 ? run.pause({ for: '1ms' }) : next()

test('middleware of the worker, the list and the handler nest in this order, around their own handlers only', async () => {
  await using bench = await setup()
  const { mill } = bench
  const seen: string[] = []
  const named =
    (name: string): Middleware =>
    (_, next) => {
      seen.push(name)
      return next().finally(() => seen.push(`/${name}`))
    }
  const list = defineHandlers({ middleware: [named('list')] }).handle(
    greet,
    (name) => String(seen.push(name)),
    { middleware: [named('own')] },
  )
  const worker = mill.worker({ middleware: [named('a'), named('b')] }).use(list)
  await worker.handle(other, (name) => void seen.push(name)).start()
  await mill.jobs.wait((await mill.enqueue(greet, 'ada')).id)
  expect(seen.splice(0).join(' ')).toBe('a b list own ada /own /list /b /a')
  await mill.jobs.wait((await mill.enqueue(other, 'bob')).id)
  expect(seen.splice(0).join(' ')).toBe('a b bob /b /a')

  await worker.stop()
  await mill.worker().use(list).start()
  await mill.jobs.wait((await mill.enqueue(greet, 'eve')).id)
  expect(seen.join(' ')).toBe('list own eve /own /list')
})

test('without middleware the worker gets the handler function itself', { tags: ['slow'] }, () => {
  const handler = vi.fn<() => string>()
  const list = defineHandlers({ middleware: [] }).handle(greet, handler)
  expect(handledKindsOf(list).get('greet')?.handler).toBe(handler)
  expect(withMiddleware(handledKind(greet, handler), []).handler).toBe(handler)
})

test(
  'handlers that run at once each see the context of their own job',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const user = new AsyncLocalStorage<unknown>()
    const seen: Record<string, unknown> = {}
    const worker = bench.mill.worker({ middleware: [({ input }, next) => user.run(input, next)] })
    worker.handle(other, async (name) => {
      await until(() => worker.running.length === 2 || Object.keys(seen).length > 0)
      seen[name] = user.getStore()
    })
    await bench.mill.enqueueMany(other, ['ada', 'bob'])
    await worker.start()
    await until(() => Object.keys(seen).length === 2)
    expect(seen).toEqual({ ada: 'ada', bob: 'bob' })
  },
)

const down = new Error('the mail server is down')

test.each<[string, Handler<typeof greet>]>([
  [
    'throws',
    () => {
      throw down
    },
  ],
  ['rejects with', () => Promise.reject(down)],
  ['returns', () => Object(down)],
])('middleware sees an error that the handler %s, and cannot hide it', async (_how, handler) => {
  const report = vi.fn<(error: unknown) => void>()
  expect(await runWith((_, next) => next().catch(report), handler)).toMatchObject(
    failedWith('is down'),
  )
  expect(report.mock.calls).toEqual([[down]])
})

test('middleware can replace the error', { tags: ['slow'] }, async () => {
  const ended = await runWith(
    (_, next) => next().catch(() => Promise.reject(new GiveUp('no such user'))),
    () => Promise.reject(down),
  )
  expect(ended).toMatchObject(failedWith('no such user'))
})

test(
  'the result and the error of the handler count even if middleware does not await them',
  { tags: ['slow'] },
  async () => {
    const { job } = await runWith(
      (_, next) => void next(),
      (name) => nextTurn(`hello ${name}`),
    )
    expect(job).toMatchObject({ state: 'completed', result: 'hello ada' })
    const failed = await runWith(
      (_, next) => nextTurn(void next()),
      () => Promise.reject(down),
    )
    expect(failed).toMatchObject(failedWith('is down'))
  },
)

test('a run whose middleware throws early ends only after its handler', async () => {
  const { runs } = await runWith(
    (_, next) => Promise.race([next(), Promise.reject(down)]),
    async (name, run) => {
      await run.history()
      run.note('the handler ended')
      return name
    },
  )
  expect(runs).toMatchObject([{ note: 'the handler ended', error: { message: down.message } }])
})

test(
  'a run fails if middleware forgets next(), and a late call does not start the handler',
  { tags: ['slow'] },
  async () => {
    const handler = vi.fn<() => string>()
    const kept: (() => Promise<unknown>)[] = []
    expect(await runWith((_, next) => kept.push(next), handler)).toMatchObject(
      failedWith('without calling next()'),
    )
    await expect(kept[0]?.()).rejects.toThrow('before it returns')
    expect(handler).not.toHaveBeenCalled()
  },
)

test('a second next() does not call the handler again', { tags: ['slow'] }, async () => {
  const handler = vi.fn<() => Promise<string>>().mockRejectedValue(down)
  expect(await runWith((_, call) => call().catch(call), handler)).toMatchObject(
    failedWith('only once'),
  )
  expect(handler).toHaveBeenCalledOnce()
})

test(
  'both middleware and the handler inside it can pause the job',
  { tags: ['slow'] },
  async () => {
    const { runs } = await runWith(pauseOnce, (name, run) =>
      run.number === 2 ? run.pause({ for: '1ms' }) : name,
    )
    expect(runs.map(({ outcome }) => outcome)).toEqual(['paused', 'paused', 'completed'])
  },
)

test('a committed run.transaction stands although middleware throws afterwards', async () => {
  const { job } = await runWith(
    (_, next) => next().then(() => Promise.reject(down)),
    (name, run) => run.transaction(async () => name),
  )
  expect(job).toMatchObject({ state: 'completed', result: 'ada' })
})

test(
  'messages of an outbox keep their order when middleware pauses them',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const hooks = defineOutbox('hooks', { message: typed<string>() })
    const seen: string[] = []
    for (const message of ['a', 'b']) await bench.mill.send(hooks, message, { key: 'one' })
    await bench.mill
      .worker()
      .deliver(hooks, (message, { number }) => seen.push(message + number), {
        middleware: [pauseOnce],
      })
      .start()
    await until(() => seen.length === 2)
    expect(seen).toEqual(['a2', 'b2'])
  },
)

test.each([[pauseOnce], [[undefined]], [null], ['sentry']])(
  'middleware %o is rejected at once',
  { tags: ['slow'] },
  async (middleware) => {
    await using bench = await setup()
    const options = Object({ middleware })
    expect(() => bench.mill.worker(options)).toThrow('pass an array of functions')
    expect(() => defineHandlers(options)).toThrow('pass an array of functions')
    expect(() => defineHandlers().handle(greet, String, options)).toThrow(
      'pass an array of functions',
    )
  },
)
