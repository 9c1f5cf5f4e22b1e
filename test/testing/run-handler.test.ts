import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import {
  defineHandlers,
  defineJob,
  InvalidInputError,
  ShutdownError,
  typed,
  UnknownKindError,
} from '../../src/index.ts'
import type { Middleware } from '../../src/index.ts'
import { runHandler, testMill } from '../../src/testing/index.ts'
import { afterMinutes, handlers, now, remind, welcome } from './shop.ts'

test('a run reports its note and the jobs that it enqueued', async () => {
  expect(await runHandler(handlers, welcome, 'ada', { now })).toMatchObject({
    outcome: 'completed',
    note: 'sent to ada',
    enqueued: [{ kind: 'remind', input: 'ada', queue: 'default', dueAt: afterMinutes(1_440) }],
  })
})

test('a failure enqueues nothing and is retried, unless it is the last', async () => {
  expect(await runHandler(handlers, welcome, 'broken', { now, failures: 1 })).toMatchObject({
    outcome: 'retried',
    error: { message: 'no mail' },
    dueAt: afterMinutes(10),
    enqueued: [],
  })
  expect(await runHandler(handlers, welcome, 'broken', { failures: 2 })).toMatchObject({
    outcome: 'dead',
    dueAt: null,
  })
})

test('the schema reads the input, and the carry of a run can start the next', async () => {
  const count = defineJob('count', {
    input: z.string().regex(/^\d+$/).transform(Number),
    carry: 0,
    result: typed<number>(),
  })
  const counting = defineHandlers().handle(count, async (total, run) => {
    run.carry += 1
    run.progress(run.carry, total)
    await run.checkpoint()
    return run.carry < total ? run.pause({ for: '1m' }) : total
  })
  const first = await runHandler(counting, count, '2', { now })
  expect(first).toMatchObject({
    outcome: 'paused',
    carry: 1,
    dueAt: afterMinutes(1),
    progress: { done: 1, total: 2 },
  })
  const { result } = await runHandler(counting, count, '2', { carry: first.carry })
  expectTypeOf(result).toEqualTypeOf<number | null>()
  expect(result).toBe(2)
  await expect(runHandler(counting, count, 'two')).rejects.toThrow(InvalidInputError)
})

test('the timeout ends a handler that hangs', async () => {
  const slow = defineJob('slow', { timeout: '10ms' })
  const hanging = defineHandlers().handle(slow, () => new Promise(() => {}))
  expect(await runHandler(hanging, slow)).toMatchObject({ error: { name: 'RunTimeoutError' } })
})

test('a handler that stops for a shutdown is released', async () => {
  const shutdown = new AbortController()
  const stopping = defineHandlers().handle(remind, (_name, run) => {
    shutdown.abort(new ShutdownError())
    run.signal.throwIfAborted()
  })
  const { outcome } = await runHandler(stopping, remind, 'ada', { signal: shutdown.signal })
  expect(outcome).toBe('released')
})

test('a transaction, a missing handler and a bad count fail the test, not the run', async () => {
  const writing = defineHandlers().handle(remind, (_name, run) => run.transaction(async () => {}))
  await expect(runHandler(writing, remind, 'ada')).rejects.toThrow('needs a database')
  await expect(runHandler(writing, welcome, 'ada')).rejects.toThrow(UnknownKindError)
  await expect(runHandler(handlers, welcome, 'ada', { failures: -1 })).rejects.toThrow('at least 0')
})

test(
  'middleware runs as in a worker, with and without a database',
  { tags: ['slow'] },
  async () => {
    const calls: string[] = []
    const named = (name: string): { middleware: Middleware[] } => ({
      middleware: [
        (_context, next) => {
          calls.push(name)
          return next()
        },
      ],
    })
    const wrapped = defineHandlers(named('list')).handle(remind, () => {}, named('handler'))
    await runHandler(wrapped, remind, 'ada', named('worker'))
    expect(calls.splice(0)).toEqual(['worker', 'list', 'handler'])
    await using mill = await testMill()
    await mill.enqueue(remind, 'ada')
    await mill.drain(wrapped, named('worker'))
    expect(calls).toEqual(['worker', 'list', 'handler'])
  },
)
