import { expect, test } from 'vitest'
import { defineHandlers, defineJob, RateLimited, typed } from '../../src/index.ts'
import type { QueueLimits } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { until } from '../support/until.ts'
import { heldRuns, manualReplicas, occurrences, range, repeated, SLOW } from './replicas.ts'

const PRIORITY_FIRST = { turns: { priorityFirst: true } } as const
const BY_COST = { turns: { by: 'cost' } } as const
const BOTH = { turns: { priorityFirst: true, by: 'cost' } } as const
const SERIAL = { concurrency: 1, ahead: 0, fairness: 'strict' } as const
const HIGH = { priority: 'high' } as const

const kindWith = (limits: QueueLimits) =>
  defineJob('sync', {
    input: typed<string>(),
    queue: 'sync',
    group: (tenant) => tenant,
    cost: (tenant) => (tenant === 'large' ? 9 : 1),
    retry: { backoff: { type: 'fixed', base: 100, jitter: 0 } },
    limits,
  })

const tenants = (count: number): readonly string[] => range(count).map((index) => `t${index}`)
const LARGE_AND_SMALL = [...repeated('large', 30), ...repeated('small', 60)]

/** Starts runs up to a number, and then holds them. */
function firstRuns(count: number) {
  const runs = heldRuns()
  const started: string[] = []
  return {
    [Symbol.dispose]: runs.endAll,
    handler: (name: string) => (started.push(name) < count ? undefined : runs.hold(name)),
    isDone: () => started.length >= count,
    async all() {
      await until(() => started.length >= count)
      return started.slice(0, count)
    },
  }
}

test.each([
  ['strict', 'ababab..'],
  ['rotate', 'aba.bab.'],
] as const)('with fairness %s, urgent groups take turns as %s', SLOW, async (fairness, order) => {
  await using t = await manualReplicas()
  using runs = firstRuns(8)
  const kind = kindWith(PRIORITY_FIRST)
  await t.mill.enqueueMany(kind, tenants(300))
  await t.mill.enqueueMany(kind, [...repeated('ua', 3), ...repeated('ub', 3)], HIGH)
  await t.mill
    .worker({ ...SERIAL, fairness })
    .handle(kind, runs.handler)
    .start()
  const started = await runs.all()
  expect(started.map((name) => (name.startsWith('u') ? name[1] : '.')).join('')).toBe(order)
})

test.each(['listen', 'poll'] as const)(
  'with wake: %s, an urgent job goes next when it arrives, becomes due or is retried',
  SLOW,
  async (wake) => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    const mill = await t.join({ wake })
    const kind = kindWith(BOTH)
    await mill.enqueueMany(kind, [...tenants(40), ...tenants(40)])
    await mill
      .worker(SERIAL)
      .handle(kind, async (name, run) => {
        await runs.hold(name)
        if (name === 'fails' && run.number === 1) throw new Error('once')
      })
      .start()
    await until(() => runs.started.length === 1)
    if (wake === 'listen') await t.listening(1)
    // With notifications, all steps together are shorter than the pause between two searches.
    const stepMs = wake === 'listen' ? 120 : 1_100
    async function next(): Promise<string | undefined> {
      await t.pass(stepMs, stepMs / 2)
      runs.end()
      await until(() => runs.running.length === 1)
      return runs.running[0]?.replace(/^t\d+/, 'low')
    }
    await mill.enqueue(kind, 'fails', { ...HIGH, group: 't0' })
    expect([await next(), await next(), await next()]).toEqual(['fails', 'low', 'fails'])
    for (const steps of [1, 3])
      await mill.enqueue(kind, 'later', { ...HIGH, group: 't0', delay: steps * stepMs })
    expect([await next(), await next(), await next()]).toEqual(['later', 'low', 'later'])
  },
)

test('urgent groups that are full, paused, held or locked stall no others', SLOW, async () => {
  await using t = await manualReplicas()
  using runs = heldRuns()
  const kind = kindWith({ ...BOTH, perGroup: { concurrency: 1 } })
  await t.mill.enqueueMany(kind, ['full', 'full', 'paused', 'held', 'held', 'locked'], HIGH)
  await t.mill.enqueueMany(kind, tenants(8))
  await t.mill.queues.pause('sync', { group: 'paused' })
  await t.sql.query(`begin; select from ready where queue like '%locked' for update`)
  await t.mill
    .worker({ ...SERIAL, concurrency: 2 })
    .handle(kind, async (name, run) => {
      if (name === 'held' && run.number === 1) throw new RateLimited('2s')
      if (name === 'full') await runs.hold(name)
    })
    .start()
  await t.completed(8)
  expect(runs.running).toEqual(['full'])
  await t.sql.query('commit')
  await t.mill.queues.resume('sync', { group: 'paused' })
  runs.endAll()
  await t.passUntil(async () => (await t.sql.query('select from finished')).rowCount === 14, 1_000)
})

const rate = { limit: 10, per: '1s', burst: 10 } as const

test.each<QueueLimits>([{ rate }, { rates: [{ ...rate, counts: 'cost' }], counts: 'jobs' }])(
  'two workers divide %j by cost',
  SLOW,
  async (limits) => {
    await using t = await manualReplicas()
    using runs = firstRuns(50)
    const kind = kindWith({ ...BY_COST, ...limits })
    await t.mill.enqueueMany(kind, LARGE_AND_SMALL)
    for (const mill of [t.mill, await t.join()])
      await mill.worker({ concurrency: 4 }).handle(kind, runs.handler).start()
    await t.passUntil(runs.isDone, 1_000)
    expect(occurrences(await runs.all(), 'large')).toBeOneOf([4, 5, 6, 7, 8])
  },
)

test.each([
  { workers: 1, burst: 2, runMs: 300, small: 18, large: 2 },
  { workers: 3, burst: 9, runMs: 300, small: 14, large: 3 },
  { workers: 1, burst: 2, runMs: 2_000, small: 4, large: 5 },
  { workers: 3, burst: 9, runMs: 60_000, small: 2, large: 5 },
])(
  'a rate is shared with a cheap group that is often full: %j',
  SLOW,
  async ({ workers, burst, runMs, ...atLeast }) => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    const kind = kindWith({ ...BY_COST, rate: { ...rate, burst }, perGroup: { concurrency: 2 } })
    await t.mill.enqueueMany(kind, LARGE_AND_SMALL)
    for (const index of range(workers))
      await (index === 0 ? t.mill : await t.join())
        .worker({ concurrency: 4 })
        .handle(kind, async (name) => {
          const cancel = t.clock.after(name === 'small' ? runMs : 100, () => runs.end(name))
          await runs.hold(name).then(cancel)
        })
        .start()
    await t.pass(6_000, 100)
    const small = occurrences(runs.started, 'small')
    const large = occurrences(runs.started, 'large')
    expect(small).toBeGreaterThanOrEqual(atLeast.small)
    expect(large).toBeGreaterThanOrEqual(atLeast.large)
    expect(small + 9 * large).toBeLessThan(60 + burst + 9)
    expect(t.statements.count('quota_use')).toBeLessThan(100 * workers)
  },
)

test('a tenant that enqueues one expensive job at a time keeps its debt', SLOW, async () => {
  await using t = await manualReplicas()
  using runs = firstRuns(28)
  const kind = kindWith(BY_COST)
  await t.mill.enqueueMany(kind, ['large', ...repeated('small', 40)])
  await t.mill
    .worker(SERIAL)
    .handle(kind, async (name) => {
      await t.listening(1)
      if (name === 'large') await t.mill.enqueue(kind, name)
      await runs.handler(name)
    })
    .start()
  expect(occurrences(await runs.all(), 'large')).toBe(3)
})

test.each([true, false])(
  'batches with perGroup: %s follow both options',
  SLOW,
  async (perGroup) => {
    await using t = await manualReplicas()
    using runs = firstRuns(60)
    const kind = kindWith(BOTH)
    await t.mill.enqueueMany(kind, LARGE_AND_SMALL)
    await t.mill.enqueueMany(kind, repeated('urgent', 6), HIGH)
    await t.mill
      .worker(SERIAL)
      .handleMany(
        kind,
        async (jobs) =>
          void (await Promise.all(jobs.map(async ({ input }) => runs.handler(input)))),
        { size: 3, perGroup },
      )
      .start()
    const started = await runs.all()
    expect(started.slice(0, 6)).toEqual(repeated('urgent', 6))
    expect(occurrences(started, 'large')).toBe(6)
  },
)

test('mill.claim follows an override, and its removal', SLOW, async () => {
  await using t = await manualReplicas()
  const kind = kindWith({})
  const claim = async (limit: number) =>
    (await t.mill.claim({ kinds: [kind], limit })).map(({ input }) => input)
  await t.mill.enqueueMany(kind, LARGE_AND_SMALL)
  await claim(1)
  await t.mill.enqueueMany(kind, repeated('urgent', 4), HIGH)
  await t.mill.queues.limit('sync', BOTH)
  expect(await t.mill.queues.list()).toMatchObject([{ limits: { effective: BOTH } }])
  expect(await t.mill.queues.next('sync', { limit: 4 })).toMatchObject(
    repeated({ group: 'urgent' }, 4),
  )
  expect(await claim(4)).toEqual(repeated('urgent', 4))
  expect(occurrences([...(await claim(5)), ...(await claim(20))], 'large')).toBe(3)
  await t.mill.queues.limit('sync', { turns: null })
  expect(occurrences(await claim(10), 'large')).toBe(5)
})

test('a drain follows both options', SLOW, async () => {
  await using t = await testMill({ database: await poolOfFile() })
  const kind = kindWith(BOTH)
  const started: string[] = []
  await t.enqueueMany(kind, [...repeated('large', 2), ...repeated('small', 10)])
  await t.enqueueMany(kind, repeated('urgent', 2), HIGH)
  await t.drain(defineHandlers().handle(kind, (name) => void started.push(name)))
  expect(started.map((name) => name[0]).join('')).toBe('uulsssssssssls')
})

test.each([
  [{ by: 'tokens' }, /limits\.turns\.by.*tokens.*'runs' or 'cost'/],
  [{ priorityFirst: 'yes' }, /priorityFirst.*yes.*true or false/],
  [{ priority: true }, /priorityFirst/],
  ['cost', /limits\.turns/],
])('turns: %j is rejected', (turns, message) => {
  // @ts-expect-error -- as from JavaScript
  expect(() => kindWith({ turns })).toThrow(message)
})
