import { setImmediate as nextTick } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { defineJob, defineOutbox, RateLimited, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { overrideLimits, pruneLimits } from '../../src/queues/limit-statements.ts'
import { joinQueue } from '../../src/core/stored-queue.ts'
import { executorOn } from '../support/executor.ts'
import { NOON } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { warningsInto } from '../support/warnings.ts'
import { countOf, heldRuns, manualReplicas, range, repeated, SLOW, startTimes } from './replicas.ts'

const input = typed<string>()
const call = defineJob('call', { input, queue: 'api' })
const PAUSED = `journal where outcome = 'paused'`

async function heldForMs(mill: Mill): Promise<number | undefined> {
  const queues = await mill.queues.list()
  const end = queues.find(({ queue }) => queue === 'api')?.limits?.heldUntil
  return end === null || end === undefined ? undefined : end.getTime() - NOON
}

test.each([
  { what: 'its group', group: 'a', error: new RateLimited('5s'), passing: ['b', 'none'] },
  {
    what: 'its group until a date',
    group: 'a',
    error: new RateLimited(new Date(NOON + 5_000)),
    passing: ['b', 'none'],
  },
  {
    what: 'the queue, by its scope',
    group: 'a',
    error: new RateLimited('5s', { scope: 'queue' }),
    passing: [],
  },
  {
    what: 'the queue, if it has no group',
    group: undefined,
    error: new RateLimited('5s'),
    passing: [],
  },
])(
  'a run that throws RateLimited holds $what in all workers',
  SLOW,
  async ({ group, error, passing }) => {
    await using t = await manualReplicas()
    const started: string[] = []
    function handle(name: string): void {
      if (started.push(name) === 1) throw error
    }
    await t.mill.worker().handle(call, handle).start()
    await t.mill.enqueue(call, 'limited', { group })
    await until(() => countOf(t.sql, PAUSED))
    await (await t.join()).worker().handle(call, handle).start()
    for (const name of ['a', 'b']) await t.mill.enqueue(call, name, { group: name })
    await t.mill.enqueue(call, 'none')
    await t.completed(passing.length)
    await t.pass(4_999, 2_500)
    expect(started.slice(1).toSorted()).toEqual(passing)
    await t.passUntil(() => started.length === 5, 100)
    expect(t.clock.now() - NOON).toBeLessThan(10_000)
  },
)

test('RateLimited uses no failure, keeps the carry, and puts the job behind those that are due', async () => {
  await using t = await manualReplicas()
  const paged = defineJob('paged', {
    input,
    queue: 'api',
    carry: { page: 0 },
    retry: { failures: 1 },
    limits: { concurrency: 1 },
  })
  const started: unknown[] = []
  await t.mill.enqueue(paged, 'limited')
  t.clock.advance(1)
  await t.mill.enqueue(paged, 'behind')
  await t.mill
    .worker()
    .handle(paged, (name, run) => {
      started.push([name, run.carry.page, run.failures])
      run.carry.page += 1
      if (name === 'limited' && run.carry.page < 3) throw new RateLimited('1s')
    })
    .start()
  await t.passUntil(() => started.length === 4, 500)
  expect(started).toEqual([
    ['limited', 0, 0],
    ['behind', 0, 0],
    ['limited', 1, 0],
    ['limited', 2, 0],
  ])
  await t.completed(2)
})

test(
  'a job that fails and is rate limited by turns is dead at its last failure',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    const { id } = await t.mill.enqueue(call, 'x', {
      retry: { failures: 3, backoff: { type: 'fixed', base: 100 } },
    })
    const failures: number[] = []
    await t.mill
      .worker()
      .handle(call, (_input, run) => {
        throw failures.push(run.failures) % 2 === 0 ? new RateLimited(100) : new Error('no')
      })
      .start()
    await t.passUntil(
      async () => failures.length > 6 || (await t.mill.jobs.get(id))?.state === 'dead',
      200,
    )
    expect(failures).toEqual([0, 1, 1, 2, 2])
  },
)

test('only its expiry ends a job that is always rate-limited', SLOW, async () => {
  await using t = await manualReplicas()
  const { id } = await t.mill.enqueue(call, 'x', { expires: '1m', retry: { failures: 1 } })
  await t.mill
    .worker()
    .handle(call, () => {
      throw new RateLimited('20s')
    })
    .start()
  await until(() => countOf(t.sql, PAUSED))
  await t.passUntil(() => countOf(t.sql, 'finished'), 10_000)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'dead', reason: 'expired' })
})

test.each([{ group: 'a' }, {}])('queues.resume ends a hold at once: %o', SLOW, async (scope) => {
  await using t = await manualReplicas()
  await t.mill.enqueue(call, 'limited', scope)
  const other = await t.join()
  await other
    .worker()
    .handle(call, (name) => {
      if (name === 'limited') throw new RateLimited('1h')
    })
    .start()
  await until(() => countOf(t.sql, PAUSED))
  await t.mill.enqueue(call, 'next', scope)
  await t.idle()
  expect(await countOf(t.sql, 'finished')).toBe(0)
  await t.mill.queues.resume('api', scope)
  await t.completed(1)
})

test('of two holds the later end counts, in either order and however close they are', async () => {
  await using t = await manualReplicas()
  await t.mill.enqueueMany(call, repeated('x', 4))
  const handles = await t.mill.claim({ kinds: [call], limit: 4 })
  const rateLimit = async (index: number, ms: number) =>
    handles[index]?.retry({ error: new RateLimited(ms) })
  await Promise.all([rateLimit(0, 5_000), rateLimit(1, 5_020), rateLimit(2, 5_010)])
  await rateLimit(3, 1_000)
  expect(await heldForMs(t.mill)).toBe(5_020)
  t.clock.advance(5_019)
  expect(await t.mill.claim({ kinds: [call], limit: 4 })).toEqual([])
  t.clock.advance(1)
  expect(await t.mill.claim({ kinds: [call], limit: 4 })).toMatchObject(
    repeated({ failures: 0 }, 4),
  )
})

test('a handle that has ended its job sets no hold', async () => {
  await using t = await manualReplicas()
  await t.mill.enqueueMany(call, ['a', 'b'])
  const [handle] = await t.mill.claim({ kinds: [call] })
  await handle?.complete()
  expect(await handle?.retry({ error: new RateLimited('1h') })).toBe(false)
  expect(await t.mill.claim({ kinds: [call] })).toHaveLength(1)
})

test('a hold in the past lasts 100 ms, and one of over 7 days lasts 7 days', async () => {
  await using t = await manualReplicas()
  const { id } = await t.mill.enqueue(call, 'x')
  await t.mill
    .worker()
    .handle(call, (_input, { number }) => {
      throw new RateLimited(new Date(number === 1 ? 0 : NOON + 8 * 86_400_000))
    })
    .start()
  await until(() => countOf(t.sql, PAUSED))
  expect(await heldForMs(t.mill)).toBe(100)
  await t.passUntil(async () => (await countOf(t.sql, PAUSED)) === 2, 100)
  expect(((await heldForMs(t.mill)) ?? 0) / 86_400_000).toBeCloseTo(7)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})

test(
  'a delivery that throws RateLimited holds the outbox, and keeps its place in its key',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    const hooks = defineOutbox('hooks', {
      message: input,
      key: (name) => name.slice(0, 1),
      onDead: 'continue',
      retry: { failures: 1 },
    })
    const started: string[] = []
    for (const name of ['a1', 'a2']) await t.mill.send(hooks, name)
    await t.mill
      .worker()
      .deliver(hooks, (name) => {
        if (started.push(name) === 1) throw new RateLimited('10s', { scope: 'queue' })
      })
      .start()
    await t.passUntil(() => countOf(t.sql, PAUSED), 100)
    await t.mill.send(hooks, 'b1')
    await t.passUntil(
      async () => (await countOf(t.sql, `finished where state = 'completed'`)) === 3,
      1_000,
    )
    expect(started.filter((name) => name !== 'b1')).toEqual(['a1', 'a1', 'a2'])
    const [first = 0, second = 0] = await startTimes(t.sql)
    expect(second - first).toBeGreaterThanOrEqual(10_000)
  },
)

test(
  'prefetched jobs do not start after a run of their queue has thrown RateLimited',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    let started = 0
    await t.mill.enqueueMany(call, repeated('x', 2_000))
    await t.mill
      .worker({ concurrency: 2 })
      .handle(call, async () => {
        started += 1
        if (started === 300) throw new RateLimited('1h')
        await nextTick()
      })
      .start()
    await t.passUntil(() => countOf(t.sql, PAUSED), 10)
    await until(async () => (await countOf(t.sql, 'leases')) === 0)
    // The other slot may start a job while the error propagates.
    expect(started).toBeLessThanOrEqual(301)
  },
)

test('a job waits for its time also if its hold cannot be stored', SLOW, async () => {
  await using t = await manualReplicas()
  const warnings: string[] = []
  await t.sql.query('alter table queue_limits add check (held_until is null)')
  const { id } = await t.mill.enqueue(call, 'x')
  const other = await t.join({ logger: warningsInto(warnings) })
  await other
    .worker()
    .handle(call, () => {
      throw new RateLimited('1h')
    })
    .start()
  await until(() => countOf(t.sql, PAUSED))
  expect(await t.mill.jobs.get(id)).toMatchObject({
    failures: 0,
    dueAt: new Date(NOON + 3_600_000),
  })
  expect(warnings.join()).toContain('hold')
})

test(
  'fifty runs throw RateLimited beside pruning and overrides: no statement fails, and the latest end holds',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    await using pruner = await executorOn(t)
    await using overrider = await executorOn(t)
    using runs = heldRuns()
    const warnings: string[] = []
    // Old and empty, so that they may be pruned.
    await t.sql.query(
      `insert into queue_limits (queue, changed_at, used_at) select name, '2020-01-01', '2020-01-01' from unnest($1::text[]) name`,
      [['api', ...range(5).map((n) => joinQueue('api', `g${n}`))]],
    )
    for (const n of range(50)) await t.mill.enqueue(call, String(n), { group: `g${n % 5}` })
    for (const _ of range(2)) {
      const mill = await t.join({ logger: warningsInto(warnings) })
      await mill
        .worker({ concurrency: 25 })
        .handle(call, async (n) => {
          await runs.hold(n)
          throw new RateLimited(10_000 + Number(n), { scope: Number(n) < 10 ? 'queue' : 'group' })
        })
        .start()
    }
    await until(() => runs.running.length === 50)
    async function prune(): Promise<void> {
      for (const _ of range(20)) await pruner.lane('maintenance').run(pruneLimits, { most: 100 })
    }
    async function override(): Promise<void> {
      for (const n of range(20))
        await overrider.lane('maintenance').run(overrideLimits, {
          queue: joinQueue('api', `g${n % 5}`),
          limits: n % 2 === 0 ? '{"concurrency":60}' : '{}',
          before: n < 5 || n % 2 === 0 ? '{}' : '{"concurrency":60}',
          by: null,
          why: null,
        })
    }
    runs.endAll()
    await Promise.all([
      prune(),
      override(),
      until(async () => (await countOf(t.sql, PAUSED)) === 50),
    ])
    const { rows } = await t.sql.query('select held_until from queue_limits order by queue')
    expect(rows.map(({ held_until }) => held_until - NOON - 10_000)).toEqual([
      9, 45, 46, 47, 48, 49,
    ])
    expect(warnings).toEqual([])
  },
)
