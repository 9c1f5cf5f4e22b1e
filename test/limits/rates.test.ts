import { expect, test } from 'vitest'
import { defineJob, defineOutbox, GiveUp, typed } from '../../src/index.ts'
import type { HookInput, Mill } from '../../src/index.ts'
import { NOON } from '../support/mill.ts'
import { until } from '../support/until.ts'
import {
  countOf,
  setupReplicas,
  heldRuns,
  manualReplicas,
  maxWithin,
  range,
  repeated,
  SLOW,
  startTimes,
} from './replicas.ts'

const input = typed<string>()
const call = defineJob('call', { input, queue: 'api' })
const report = defineJob('report', { input, queue: 'api' })
const nothing = (): undefined => undefined

/** Claims and completes all that may start now. */
async function claimAll(mill: Mill): Promise<readonly string[]> {
  const handles = await mill.claim({ kinds: [call], limit: 100 })
  await Promise.all(handles.map((handle) => handle.complete()))
  return handles.map((handle) => handle.input)
}

test(
  'a rate of 1 per 10 minutes, set at each startup, holds for waiting jobs of several kinds and workers',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    await t.mill.enqueueMany(call, ['a', 'b'])
    await t.mill.enqueueMany(report, ['c'])
    for (const mill of [t.mill, await t.join()]) {
      await mill.queues.limit('api', { rate: { limit: 1, per: '10m' } })
      await mill.worker().handle(call, nothing).handle(report, nothing).start()
    }
    for (const count of [1, 2]) {
      await t.completed(count)
      await t.pass(599_000, 100_000)
      expect(await countOf(t.sql, 'finished')).toBe(count)
      await t.passUntil(async () => (await countOf(t.sql, 'finished')) > count, 500)
    }
    const times = await startTimes(t.sql)
    expect(maxWithin(times, 600_000)).toBe(1)
    expect(maxWithin(times, 1_260_000)).toBe(3)
    expect(t.statements.count('claim_limited_jobs')).toBeGreaterThan(2)
    expect(t.statements.count('claim_limited_jobs')).toBeLessThan(20)
  },
)

test(
  'no second has more than 128 starts at a rate of 128, with three workers and several kinds',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    await t.mill.enqueueMany(call, repeated('x', 100))
    await t.mill.enqueueMany(report, repeated('x', 100))
    for (const mill of [t.mill, await t.join(), await t.join()]) {
      await mill.queues.limit('api', { rate: { limit: 128, per: '1s' } })
      await mill.worker().handle(call, nothing).handle(report, nothing).start()
    }
    await t.completed(200)
    expect(maxWithin(await startTimes(t.sql), 1_000)).toBeLessThanOrEqual(128)
  },
)

test('a worker uses over 90 % of a rate of 128 a second', SLOW, async () => {
  await using t = await manualReplicas()
  await t.mill.queues.limit('api', { rate: { limit: 128, per: '1s' } })
  await t.mill.enqueueMany(call, repeated('x', 200))
  await t.mill.worker().handle(call, nothing).start()
  await t.completed(1)
  await t.pass(1_000, 40)
  await t.completed(116)
  expect(maxWithin(await startTimes(t.sql), 1_000)).toBeLessThanOrEqual(128)
})

test('a burst starts at once, and then the rate holds; an idle time saves no more than the burst', async () => {
  await using t = await manualReplicas()
  await t.mill.queues.limit('api', { rate: { limit: 60, per: '1m', burst: 5 } })
  await t.mill.enqueueMany(call, repeated('x', 30))
  const counts: number[] = []
  for (const ms of [0, 999, 1, 2_000, 3_600_000]) {
    t.clock.advance(ms)
    counts.push((await claimAll(t.mill)).length)
  }
  expect(counts).toEqual([5, 0, 1, 2, 5])
})

test('a rate counts costs, and a job that costs more than the bucket holds starts and is paid off', async () => {
  await using t = await manualReplicas()
  await t.mill.queues.limit('api', { rate: { limit: 10, per: '10s', burst: 10 } })
  for (const cost of [4, 4, 100, 1])
    await t.mill.enqueue(call, String(cost), {
      cost,
      priority: cost === 4 ? 0 : cost === 1 ? 2 : 1,
    })
  expect(await claimAll(t.mill)).toEqual(['4', '4', '100'])
  t.clock.advance(98_999)
  expect(await claimAll(t.mill)).toEqual([])
  t.clock.advance(1)
  expect(await claimAll(t.mill)).toEqual(['1'])
})

test('a cost counts for the rate of the group and of the queue, and not for the concurrency', async () => {
  await using t = await manualReplicas()
  const costly = defineJob('costly', {
    input: typed<[group: string, cost: number]>(),
    queue: 'api',
    group: ([group]) => group,
    cost: ([, cost]) => cost,
    limits: {
      concurrency: 10,
      rate: { limit: 100, per: '1h', burst: 100 },
      perGroup: { rate: { limit: 40, per: '1h', burst: 40 } },
    },
  })
  await t.mill.enqueueMany(costly, repeated<[string, number]>(['a', 20], 5))
  expect(await t.mill.claim({ kinds: [costly], limit: 20 })).toHaveLength(2)
  await t.mill.enqueueMany(
    costly,
    range(9).map((n): [string, number] => [`b${n}`, 20]),
  )
  expect(await t.mill.claim({ kinds: [costly], limit: 20 })).toHaveLength(3)
})

test('the cost of a hook counts for the hook, and not for its job', async () => {
  await using t = await manualReplicas()
  const refund = defineJob('refund', {
    input: typed<HookInput<string>>(),
    queue: 'api',
    cost: 1_000,
  })
  const order = defineJob('order', { input, queue: 'api', whenDead: refund })
  await t.mill.queues.limit('api', { rate: { limit: 10, per: '1h', burst: 10 } })
  await t.mill.enqueueMany(order, ['a', 'b', 'c'])
  const orders = await t.mill.claim({ kinds: [order], limit: 10 })
  expect(orders).toHaveLength(3)
  for (const handle of orders) await handle.fail(new GiveUp('no'))
  expect(await t.mill.claim({ kinds: [refund], limit: 10 })).toHaveLength(1)
})

test('a retry counts for the rate', async () => {
  await using t = await manualReplicas()
  await t.mill.queues.limit('api', { rate: { limit: 2, per: '1h', burst: 2 } })
  await t.mill.enqueue(call, 'x')
  const runs: number[] = []
  for (const _ of range(3))
    for (const handle of await t.mill.claim({ kinds: [call] })) {
      runs.push(handle.run)
      await handle.retry({ delay: 0 })
    }
  expect(runs).toEqual([1, 2])
})

test('a delayed job does not slow the rate of its group', SLOW, async () => {
  await using t = await manualReplicas()
  await t.mill.queues.limit('api', { perGroup: { rate: { limit: 1, per: '1s' } } })
  await t.mill.enqueue(call, 'delayed', { group: 'a', delay: '5s', priority: 0 })
  await t.mill.enqueueMany(call, repeated('x', 4), { group: 'a' })
  await t.mill.worker().handle(call, nothing).start()
  for (const count of [1, 2, 3]) {
    await t.completed(count)
    await t.pass(1_100)
  }
  await t.completed(4)
  expect(await startTimes(t.sql)).toEqual([0, 1_100, 2_200, 3_300].map((ms) => NOON + ms))
})

test(
  'jobs that wait for their rate hold no slot of the queue or the worker, and no row lock',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('api', { concurrency: 1 })
    await t.mill.queues.limit('api', { rate: { limit: 1, per: '1h' } }, { group: 'slow' })
    await t.mill.enqueueMany(call, repeated('slow', 500), { group: 'slow' })
    await t.mill
      .worker({ concurrency: 1 })
      .handle(call, (name) => (name === 'slow' ? undefined : runs.hold(name)))
      .start()
    await t.completed(1)
    await t.mill.enqueue(call, 'other', { group: 'other' })
    await until(() => runs.running.length === 1)
    // A row that any claim has locked keeps its xmax.
    expect(await countOf(t.sql, `ready where xmax::text <> '0'`)).toBe(0)
  },
)

test.each([{ group: 'a' }, {}])(
  'when one an hour becomes a hundred a second, no job waits for the hour: %o',
  SLOW,
  async (scope) => {
    await using t = await manualReplicas()
    await t.mill.queues.limit('api', { rate: { limit: 1, per: '1h' } }, scope)
    await t.mill.enqueueMany(call, repeated('x', 5), { group: 'a' })
    const other = await t.join()
    await other.worker().handle(call, nothing).start()
    await t.completed(1)
    await t.mill.queues.limit('api', { rate: { limit: 100, per: '1s' } }, scope)
    await t.passUntil(async () => (await countOf(t.sql, 'finished')) === 5, 50)
    expect(t.clock.now() - NOON).toBeLessThan(5_000)
  },
)

test('each group has a rate of its own', async () => {
  await using t = await setupReplicas()
  const groups = ['a', 'b', 'c']
  await t.mill.queues.limit('api', { perGroup: { rate: { limit: 4, per: 200 } } })
  for (const group of groups) await t.mill.enqueueMany(call, repeated(group, 12), { group })
  for (const mill of [t.mill, await t.join()]) await mill.worker().handle(call, nothing).start()
  await t.completed(36)
  for (const group of groups)
    expect(maxWithin(await startTimes(t.sql, group), 200)).toBeLessThanOrEqual(4)
})

test(
  'clients whose clocks differ by half a second get no extra tokens by taking turns',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    await t.mill.queues.limit('api', { rate: { limit: 10, per: '1s', burst: 10 } })
    await t.mill.enqueueMany(call, repeated('x', 100))
    const ahead = await t.join({ clock: { ...t.clock, now: () => t.clock.now() + 500 } })
    let started = 0
    for (const _ of range(10)) {
      for (const mill of [ahead, t.mill]) started += (await claimAll(mill)).length
      t.clock.advance(100)
    }
    expect(started).toBe(19)
  },
)

test(
  'a limited queue does not stall when the clock is set back an hour, and its running jobs still count',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    let shiftMs = 0
    const mill = await t.join({ clock: { ...t.clock, now: () => t.clock.now() + shiftMs } })
    await mill.queues.limit('api', { concurrency: 2, rate: { limit: 1, per: '1s' } })
    await mill.enqueue(call, 'before')
    expect(await mill.claim({ kinds: [call] })).toHaveLength(1)
    shiftMs = -3_600_000
    await mill.enqueueMany(call, repeated('after', 5))
    expect(await claimAll(mill)).toHaveLength(1)
    expect(await claimAll(mill)).toHaveLength(0)
    t.clock.advance(1_100)
    expect(await mill.claim({ kinds: [call], limit: 5 })).toHaveLength(1)
    t.clock.advance(1_100)
    expect(await claimAll(mill)).toHaveLength(0)
  },
)

test(
  'an outbox keeps the order of a key over retries, and the rate of its queue',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    const hooks = defineOutbox('hooks', {
      message: input,
      key: (name) => name.slice(0, 1),
      onDead: 'continue',
      queue: 'hooks',
      group: 'acme',
      retry: { backoff: { type: 'fixed', base: 50 } },
      limits: { perGroup: { rate: { limit: 2, per: 100 } } },
    })
    const delivered: string[] = []
    for (const name of ['a1', 'a2', 'b1', 'a3', 'b2']) await t.mill.send(hooks, name)
    await t.mill
      .worker()
      .deliver(hooks, (name, { failures, group }) => {
        if (name === 'a1' && failures === 0) throw new Error('once')
        delivered.push(`${name} ${group}`)
      })
      .start()
    await t.completed(5)
    expect(delivered.filter((name) => name.startsWith('a'))).toEqual([
      'a1 acme',
      'a2 acme',
      'a3 acme',
    ])
    expect(maxWithin(await startTimes(t.sql), 100)).toBeLessThanOrEqual(2)
  },
)
