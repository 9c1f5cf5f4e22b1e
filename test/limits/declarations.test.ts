import { expect, test } from 'vitest'
import { instantText } from '../../src/core/time/instant-text.ts'
import { defineJob, InvalidOptionError, RateLimited, typed } from '../../src/index.ts'
import type { Mill, QueueLimits } from '../../src/index.ts'
import { pruneLimits } from '../../src/queues/limit-statements.ts'
import { executorOn } from '../support/executor.ts'
import { until } from '../support/until.ts'
import { countOf, heldRuns, manualReplicas, range, repeated, SLOW } from './replicas.ts'
import type { ManualReplicas } from './replicas.ts'

const input = typed<string>()
const call = defineJob('call', { input, queue: 'api' })
const nothing = (): undefined => undefined
const declared = (limits: QueueLimits): unknown => expect.objectContaining({ declared: limits })
const MINUTE_MS = 60_000

/** Starts a worker for a kind with these limits, lets it run one job, and stops it. */
async function deploy(
  t: ManualReplicas,
  name: string,
  limits?: QueueLimits,
  queue = 'api',
): Promise<void> {
  const kind = defineJob(name, { input, queue, limits })
  await using mill = await t.join()
  const { id } = await mill.enqueue(kind, 'x')
  await mill.worker().handle(kind, nothing).start()
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
}

async function limitsOf(mill: Mill): Promise<unknown> {
  return (await mill.queues.list()).find(({ queue }) => queue === 'api')?.limits
}

async function prune(t: ManualReplicas): Promise<void> {
  await using executor = await executorOn(t)
  // The row of a queue goes one pass after those of its groups.
  for (const _ of range(2))
    await executor
      .lane('maintenance')
      .run(pruneLimits, { most: 100, now: instantText(t.clock.now()) })
}

test('declared limits hold from the first claim on, for all kinds of the queue, and a producer writes none', async () => {
  await using t = await manualReplicas()
  using runs = heldRuns()
  const declaring = defineJob('declaring', { input, queue: 'api', limits: { concurrency: 2 } })
  await t.mill.enqueueMany(call, repeated('x', 5))
  await t.mill.enqueueMany(declaring, repeated('x', 5))
  expect(await countOf(t.sql, 'queue_limits')).toBe(0)
  await t.mill.worker().handle(call, runs.hold).handle(declaring, runs.hold).start()
  await t.mill.enqueue(call, 'at the start')
  await until(() => runs.started.length >= 2)
  await t.idle()
  expect(runs.started).toHaveLength(2)
})

test('two kinds of a worker with different limits for one queue fail at start(), which names both', async () => {
  await using t = await manualReplicas()
  const one = defineJob('one', { input, queue: 'api', limits: { concurrency: 1 } })
  const two = defineJob('two', { input, queue: 'api', limits: { concurrency: 2 } })
  const started = t.mill.worker().handle(one, nothing).handle(two, nothing).start()
  await expect(started).rejects.toThrow(InvalidOptionError)
  await expect(started).rejects.toThrow('"one" and "two"')
  await expect(t.mill.claim({ kinds: [one, two] })).rejects.toThrow('"one" and "two"')
  await t.mill.close()
  expect(t.clock.timers).toBe(0)
  expect(await countOf(t.sql, 'queue_limits')).toBe(0)
})

test('two kinds may declare the same limits in other words', async () => {
  await using t = await manualReplicas()
  const one = defineJob('one', {
    input,
    queue: 'api',
    limits: { concurrency: 1, rate: { limit: 5, per: '1m' } },
  })
  const two = defineJob('two', {
    input,
    queue: 'api',
    limits: { rate: { per: 60_000, limit: 5 }, concurrency: 1, perGroup: {} },
  })
  expect(await t.mill.claim({ kinds: [one, two] })).toEqual([])
})

test(
  'an override survives deploys, and deleting limits from the code removes the declared ones',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    await deploy(t, 'call', { concurrency: 5, perGroup: { concurrency: 2 } })
    await t.mill.queues.limit('api', { concurrency: 3 })
    await deploy(t, 'call', { concurrency: 8, perGroup: { concurrency: 4 } })
    expect(await limitsOf(t.mill)).toMatchObject({
      effective: { concurrency: 3, perGroup: { concurrency: 4 } },
    })
    await deploy(t, 'call')
    expect(await limitsOf(t.mill)).toEqual(
      expect.objectContaining({ declared: {}, effective: { concurrency: 3 } }),
    )
  },
)

test(
  'of services that run one after another the last one wins, and the limits stay until none declares any',
  SLOW,
  async () => {
    await using t = await manualReplicas()

    await deploy(t, 'billing', { concurrency: 5 })
    await deploy(t, 'search', { concurrency: 7 })
    await deploy(t, 'bystander')
    expect(await limitsOf(t.mill)).toEqual(declared({ concurrency: 7 }))
    await deploy(t, 'billing')
    expect(await limitsOf(t.mill)).toEqual(declared({ concurrency: 7 }))
    await deploy(t, 'search', { concurrency: 7 }, 'elsewhere')
    expect(await countOf(t.sql, `queue_limits where queue = 'api' and declared <> '{}'`)).toBe(0)
  },
)

test('a restart with the same limits and the same override writes nothing', SLOW, async () => {
  await using t = await manualReplicas()
  const versions: unknown[] = []
  for (const _ of range(2)) {
    await t.mill.queues.limit('api', { concurrency: 3 })
    await deploy(t, 'call', { concurrency: 5 })
    versions.push((await t.sql.query('select xmin::text from queue_limits')).rows)
  }
  expect(versions[1]).toEqual(versions[0])
})

test('a worker claims nothing until it has stored its limits', SLOW, async () => {
  await using t = await manualReplicas()
  const declaring = defineJob('declaring', { input, queue: 'api', limits: { concurrency: 1 } })
  await t.sql.query('alter table queue_limits add constraint broken check (false)')
  await t.mill.worker().handle(declaring, nothing).start()
  await until(() => t.statements.count('publish_kinds') > 0)
  await t.mill.enqueue(declaring, 'x')
  await t.pass(1_000, 500)
  expect(await countOf(t.sql, 'ready where run = 0')).toBe(1)
  await t.sql.query('alter table queue_limits drop constraint broken')
  await t.passUntil(() => countOf(t.sql, 'finished'), 500)
})

test.each(['a hold', 'a hold of a group', 'a removed limit'])(
  'ten minutes after %s a queue that stays busy is claimed without limits again',
  SLOW,
  async (cause) => {
    await using t = await manualReplicas()
    const group = cause === 'a hold' ? undefined : 'a'
    await t.mill.enqueueMany(call, repeated('x', 10), { group })
    if (cause === 'a removed limit')
      await t.mill.queues.limit('api', { perGroup: { rate: { limit: 1, per: '1m' } } })
    const [first] = await t.mill.claim({ kinds: [call] })
    await first?.retry({
      error: cause === 'a removed limit' ? new Error('no') : new RateLimited('1s'),
    })
    await t.mill.queues.limit('api', {})
    for (const isKept of [true, false]) {
      t.clock.advance(6 * MINUTE_MS)
      const [handle] = await t.mill.claim({ kinds: [call] })
      expect(await handle?.complete()).toBe(true)
      await prune(t)
      expect((await countOf(t.sql, 'queue_limits')) > 0).toBe(isKept)
    }
    expect(await countOf(t.sql, 'limit_usage')).toBe(0)
    t.clock.advance(1_000)
    expect(await t.mill.claim({ kinds: [call] })).toHaveLength(1)
    expect(await countOf(t.sql, 'leases where limited_queue is null')).toBe(1)
  },
)

test(
  'pruning keeps limits, holds and buckets that are not full, and deletes full buckets',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    await t.mill.queues.limit('api', { perGroup: { rate: { limit: 1, per: '1h' } } })
    await t.mill.queues.limit('vip', { rate: { limit: 1, per: '1d' } }, { group: 'acme' })
    await t.mill.enqueueMany(call, ['x', 'x'], { group: 'cheap' })
    await t.mill.enqueueMany(call, ['x', 'x'], { group: 'costly', cost: 24 })
    await t.mill.enqueueMany(call, ['x', 'x'], { group: 'held' })
    await t.mill.enqueueMany(call, ['x', 'x'], { group: 'refused', cost: 24 })
    await t.mill.enqueueMany(call, ['x', 'x'], { queue: 'vip', group: 'acme' })
    const options = { kinds: [call], queues: ['api', 'vip'], limit: 10 }
    for (const handle of await t.mill.claim(options)) {
      if (handle.group === 'held') await handle.retry({ error: new RateLimited('1d') })
      else if (handle.group === 'refused') await handle.retry({ error: new RateLimited('1s') })
      else await handle.complete()
    }
    t.clock.advance(120 * MINUTE_MS)
    await prune(t)
    expect(await countOf(t.sql, 'limit_usage')).toBe(3)
    expect(await t.mill.claim(options)).toMatchObject([{ group: 'cheap' }])
  },
)

test('a worker prunes the row of an old hold, and goes on', SLOW, async () => {
  await using t = await manualReplicas()
  await t.sql.query(
    `insert into queue_limits (queue, changed_at, used_at) values ('api', '2020-01-01', '2020-01-01')`,
  )
  await t.mill.worker().handle(call, nothing).start()
  await t.passUntil(async () => (await countOf(t.sql, 'queue_limits')) === 0, MINUTE_MS)
  const claims = t.statements.count('claim_limited_jobs')
  await t.mill.enqueueMany(call, ['a', 'b'])
  await t.completed(2)
  expect(t.statements.count('claim_limited_jobs') - claims).toBeLessThanOrEqual(1)
})
