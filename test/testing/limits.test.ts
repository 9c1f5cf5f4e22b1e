import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, RateLimited, typed } from '../../src/index.ts'
import type { QueueLimits } from '../../src/index.ts'
import { runHandler } from '../../src/testing/index.ts'
import { afterMinutes, ENVIRONMENTS, linesOf, now } from './shop.ts'

/** The first letter of an input is its group. */
const syncWith = (limits?: QueueLimits) =>
  defineJob('sync', {
    input: typed<string>(),
    queue: 'sync',
    group: (input) => input.slice(0, 1),
    retry: { backoff: { type: 'fixed', base: '1m', jitter: 0 } },
    limits,
  })

const sync = syncWith()
const perMinute = { limit: 1, per: '1m', burst: 1 } as const
const completes = (kind = sync) => defineHandlers().handle(kind, () => undefined)

const rateLimitedOnce = defineHandlers().handle(sync, (input, run) => {
  if (input === 'a1' && run.number === 1) throw new RateLimited('5m')
})

function batchesOf(options: { size: number; perGroup?: boolean }, kind = sync) {
  const calls: string[] = []
  const handlers = defineHandlers().handleMany(
    kind,
    (jobs) => void calls.push(jobs.map(({ input }) => input).join(' ')),
    { ...options, within: '1m' },
  )
  return { calls, handlers }
}

describe.each(ENVIRONMENTS)('%s', { tags: ['slow'] }, (_environment, open) => {
  test('a drain keeps a rate by the manual clock', async () => {
    await using mill = await open()
    const kind = syncWith({ rate: perMinute })
    await mill.enqueueMany(kind, ['a1', 'a2', 'a3', 'a4'])
    expect(linesOf(await mill.drain(completes(kind)))).toEqual(['0 a1 completed'])
    expect(linesOf(await mill.drain(completes(kind), { for: '2m' }))).toEqual([
      '1 a2 completed',
      '2 a3 completed',
    ])
    expect(linesOf(await mill.drain(completes(kind), { limits: false }))).toEqual([
      '2 a4 completed',
    ])
  })

  test('a rate without a burst, costs and the rates of groups apply too', async () => {
    await using mill = await open()
    const kind = syncWith({ perGroup: { rate: { limit: 1, per: '1m' } } })
    await mill.enqueue(kind, 'a1', { cost: 3 })
    await mill.enqueueMany(kind, ['a2', 'b1', 'b2'])
    const runs = await mill.drain(completes(kind), { for: '5m' })
    const minutes = runs.map(({ at }) => Math.round((at.getTime() - now.getTime()) / 60_000))
    expect(runs.map(({ input }) => input)).toEqual(['a1', 'b1', 'b2', 'a2'])
    expect(minutes).toEqual([0, 0, 1, 3])
  })

  test('groups take turns, also from one drain to the next, and reports show them', async () => {
    await using mill = await open()
    await mill.enqueueMany(sync, ['a1', 'a2', 'a3', 'b1', 'b2', 'c1'])
    expect(await mill.assertEnqueued(sync, 'c1')).toMatchObject({ queue: 'sync', group: 'c' })
    expect(await mill.enqueued(sync)).toHaveLength(6)
    const runs = await mill.drain(completes())
    expect(runs.map(({ input }) => input)).toEqual(['a1', 'b1', 'c1', 'a2', 'b2', 'a3'])
    expect(runs[0]).toMatchObject({ queue: 'sync', group: 'a' })
    await mill.enqueueMany(sync, ['a4', 'c2'])
    expect((await mill.drain(completes())).map(({ input }) => input)).toEqual(['c2', 'a4'])
  })

  test('a hold stops its group until its end, and other groups go on', async () => {
    await using mill = await open()
    await mill.enqueueMany(sync, ['a1', 'a2', 'b1'])
    expect(linesOf(await mill.drain(rateLimitedOnce, { for: '1h' }))).toEqual([
      '0 a1 paused',
      '0 b1 completed',
      '5 a2 completed',
      '5 a1 completed',
    ])
  })

  test('limits: false ignores holds, but not pauses', async () => {
    await using mill = await open()
    await mill.enqueueMany(sync, ['a1', 'a2', 'b1'])
    await mill.queues.pause('sync', { group: 'b' })
    expect(linesOf(await mill.drain(rateLimitedOnce, { limits: false }))).toEqual([
      '0 a1 paused',
      '0 a2 completed',
    ])
    await mill.queues.resume('sync', { group: 'b' })
    await mill.queues.pause('sync')
    expect(await mill.drain(rateLimitedOnce)).toEqual([])
    await mill.queues.resume('sync')
    expect(linesOf(await mill.drain(rateLimitedOnce))).toEqual(['0 b1 completed'])
  })

  test('a full group offers no job until its lease ends', async () => {
    await using mill = await open()
    const kind = syncWith({ perGroup: { concurrency: 1 } })
    await mill.enqueueMany(kind, ['a1', 'a2'])
    const [handle] = await mill.claim({ kinds: [kind], queues: ['sync'], limit: 1 })
    await mill.enqueue(kind, 'b1')
    expect(linesOf(await mill.drain(completes(kind)))).toEqual(['0 b1 completed'])
    await handle?.complete()
    expect(linesOf(await mill.drain(completes(kind)))).toEqual(['0 a2 completed'])
  })

  test('a parent and its children complete in one group with a limit of 1', async () => {
    await using mill = await open()
    const kind = syncWith({ perGroup: { concurrency: 1 } })
    const handlers = defineHandlers().handle(kind, async (input, run) => {
      if (input === 'a') await run.callMany(kind, ['a1', 'a2'])
    })
    const { id } = await mill.enqueue(kind, 'a')
    await mill.drain(handlers)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  })

  test('reset() removes limits, holds and used tokens', async () => {
    await using mill = await open()
    const kind = syncWith({ rate: perMinute })
    await mill.queues.limit('sync', { concurrency: 3 })
    await mill.enqueue(kind, 'a1')
    await mill.drain(defineHandlers().handle(kind, () => Promise.reject(new RateLimited('1h'))))
    await mill.reset()
    expect(await mill.queues.list()).toEqual([])
    await mill.enqueueMany(kind, ['a1', 'a2'])
    expect(linesOf(await mill.drain(completes(kind)))).toEqual(['0 a1 completed'])
  })

  test('a batch gets the due jobs of all groups at once, without waiting for within', async () => {
    await using mill = await open()
    await mill.enqueueMany(sync, ['a1', 'a2', 'a3', 'a4', 'a5', 'b1', 'c1'])
    const { calls, handlers } = batchesOf({ size: 6 })
    expect(await mill.drain(handlers)).toHaveLength(7)
    expect(calls.map((call) => call.split(' ').length)).toEqual([6, 1])
    expect(mill.now).toEqual(now)
  })

  test('with perGroup the batches of groups take turns', async () => {
    await using mill = await open()
    await mill.enqueueMany(sync, ['a1', 'a2', 'a3', 'b1'])
    const { calls, handlers } = batchesOf({ size: 2, perGroup: true })
    await mill.drain(handlers)
    expect(calls).toEqual(['a1 a2', 'b1', 'a3'])
  })

  test('a batch keeps rates and pauses of groups', async () => {
    await using mill = await open()
    const kind = syncWith({ perGroup: { rate: { limit: 2, per: '1h', burst: 2 } } })
    await mill.enqueueMany(kind, ['a1', 'a2', 'a3', 'b1', 'c1'])
    await mill.queues.pause('sync', { group: 'c' })
    const { calls, handlers } = batchesOf({ size: 9 }, kind)
    await mill.drain(handlers, { for: '1h' })
    expect(calls.map((call) => call.split(' ').toSorted())).toEqual([['a1', 'a2', 'b1'], ['a3']])
  })

  test('batches halve after failures, and a hold stops those that have not started', async () => {
    await using mill = await open()
    await mill.enqueueMany(sync, ['a1', 'a2', 'a3', 'a4'])
    const calls: string[] = []
    const handlers = defineHandlers().handleMany(
      sync,
      (jobs) => {
        calls.push(`${mill.now.getUTCMinutes()}: ${jobs.map(({ input }) => input).join(' ')}`)
        if (calls.length === 1) throw new Error('down')
        if (calls.length === 2) throw new RateLimited('5m')
      },
      { size: 4 },
    )
    await mill.drain(handlers, { for: '1h' })
    expect(calls).toEqual(['0: a1 a2 a3 a4', '1: a1 a2', '6: a3 a4', '6: a1 a2'])
  })

  test('a stub may replace a batch handler, or be one', async () => {
    await using mill = await open()
    const { calls, handlers } = batchesOf({ size: 2 })
    await mill.enqueueMany(sync, ['a1', 'a2'])
    expect(await mill.drain(handlers, { stubs: completes() })).toHaveLength(2)
    await mill.enqueueMany(sync, ['a3', 'a4'])
    await mill.drain(completes(), { stubs: handlers })
    expect(calls).toEqual(['a3 a4'])
  })

  test('leaks name the queue without the separator of a group', async () => {
    await using mill = await open()
    await mill.enqueue(sync, 'a1')
    expect(JSON.stringify(await mill.leaks())).not.toContain(String.raw`\u001f`)
  })
})

describe('runHandler', () => {
  test('calls a batch handler with one job, and reports its outcome and follow-ups', async () => {
    const size = defineJob('size', { input: typed<string>(), result: typed<number>(), group: 'g' })
    const handlers = defineHandlers().handleMany(
      size,
      (jobs, { group }) =>
        jobs.map(async ({ input, run }) => {
          await run.enqueue(sync, `${group}1`)
          return input === '' ? new Error('empty') : input.length
        }),
      { size: 9, within: '1m' },
    )
    expect(await runHandler(handlers, size, 'abc')).toMatchObject({
      outcome: 'completed',
      result: 3,
      enqueued: [{ queue: 'sync', group: 'g', input: 'g1' }],
    })
    expect(await runHandler(handlers, size, '')).toMatchObject({ outcome: 'retried' })
  })

  test('reports RateLimited as a pause with a note', async () => {
    expect(await runHandler(rateLimitedOnce, sync, 'a1', { now })).toMatchObject({
      outcome: 'paused',
      dueAt: afterMinutes(5),
      error: null,
      note: expect.any(String),
    })
  })
})
