import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { assertEachJobInOneTable, assertRunsRecordedOnce } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import {
  countOf,
  setupReplicas,
  heldRuns,
  manualReplicas,
  occurrences,
  overlap,
  range,
  repeated,
  SLOW,
} from './replicas.ts'

const input = typed<string>()
const call = defineJob('call', { input, queue: 'api' })
const report = defineJob('report', { input, queue: 'api' })
const PER_KEY = { perGroup: { concurrency: 1 } }

for (const { concurrency, perGroup } of [
  { concurrency: 1, perGroup: 1 },
  { concurrency: 2, perGroup: 2 },
  { concurrency: 5, perGroup: 1 },
]) {
  test(
    `three workers stay within ${concurrency} runs and ${perGroup} of a group while jobs arrive, fail, pause and commit`,
    slowUnless(concurrency === 2),
    async () => {
      await using t = await setupReplicas()
      const runs = overlap()
      await t.mill.queues.limit('api', { concurrency, perGroup: { concurrency: perGroup } })
      const mills = [t.mill, await t.join(), await t.join()]
      for (const mill of mills)
        await mill
          .worker()
          .handle(call, async (how, run) => {
            await runs.run(run.group ?? '', 3)
            if (how === '0' && run.number === 1) throw new Error('once')
            if (how === '1' && run.number === 1) return run.pause({ for: 1 })
            if (how === '2') await run.transaction(async () => undefined)
            return undefined
          })
          .start()
      const retry = { backoff: { type: 'fixed', base: 1 } } as const
      await Promise.all(
        mills.map(async (mill) => {
          for (const n of range(16))
            await mill.enqueue(call, String(n % 5), { group: `g${n % 8}`, retry })
        }),
      )
      await t.completed(48)
      expect(runs.peak).toBeLessThanOrEqual(concurrency)
      expect(runs.peakOfKey).toBeLessThanOrEqual(perGroup)
      await assertEachJobInOneTable(t.sql, t.schema)
      await assertRunsRecordedOnce(t.sql, t.schema)
    },
  )
}

test(
  'the short jobs of one key are not prefetched, so they run one after another',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    const runs = overlap()
    await t.mill.queues.limit('api', PER_KEY)
    await t.mill.enqueueMany(call, repeated('x', 60), { group: 'key' })
    await t.mill
      .worker({ concurrency: 50 })
      .handle(call, () => runs.run('key', 0))
      .start()
    await t.completed(60)
    expect(runs.peak).toBe(1)
  },
)

test('every way in which a run ends frees its slot, and the next job starts without a poll', async () => {
  await using t = await manualReplicas()
  const started: string[] = []
  await t.mill.queues.limit('api', { concurrency: 1 })
  const ways = ['return', 'fail', 'pause', 'sleep', 'commit', 'cancel', 'last']
  for (const way of ways) {
    await t.mill.enqueue(call, way)
    t.clock.advance(1)
  }
  await t.mill
    .worker()
    .handle(call, async (way, run) => {
      started.push(way)
      if (way === 'fail') throw new Error('no')
      if (way === 'pause') return run.pause({ for: '1h' })
      if (way === 'sleep') await run.sleep('nap', '1h')
      if (way === 'commit') await run.transaction(async () => undefined)
      if (way === 'cancel') await t.mill.jobs.cancel(run.id)
      return undefined
    })
    .start()
  await until(() => started.length === ways.length)
  expect(started).toEqual(ways)
})

test(
  'a job that is enqueued while the only slot is being freed starts without a poll',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('api', { concurrency: 1 })
    await t.mill.worker().handle(call, runs.hold).start()
    await t.mill.enqueue(call, 'first')
    for (const count of range(20)) {
      await until(() => runs.started.length > count)
      const enqueued = t.mill.enqueue(call, 'next')
      if (count % 2 === 0) await enqueued
      runs.end()
      await enqueued
    }
  },
)

test(
  'a limit equal to the slots of the workers fills all of them, and refills each without a poll',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('api', { concurrency: 6 })
    await t.mill.enqueueMany(call, repeated('x', 30))
    for (const mill of [t.mill, await t.join()])
      await mill.worker({ concurrency: 3 }).handle(call, runs.hold).start()
    for (const _ of range(12)) {
      await until(() => runs.running.length === 6)
      runs.end()
    }
  },
)

test(
  'a limit of 3 becomes 1, becomes 10 and is removed, and runs above a lowered limit go on',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('api', { concurrency: 3 })
    await t.mill.enqueueMany(call, repeated('x', 40))
    for (const mill of [await t.join(), await t.join()])
      await mill.worker().handle(call, runs.hold).start()
    async function expectRunning(count: number): Promise<void> {
      await until(() => runs.running.length >= count)
      await t.idle()
      expect(runs.running).toHaveLength(count)
    }
    await expectRunning(3)
    await t.mill.queues.limit('api', { concurrency: 1 })
    await expectRunning(3)
    runs.end()
    runs.end()
    await t.completed(2)
    await t.pass(1_000)
    await expectRunning(1)
    await t.mill.queues.limit('api', { concurrency: 10 })
    await expectRunning(10)
    await t.mill.queues.limit('api', {})
    await expectRunning(20)
  },
)

test('a first limit counts the 50 jobs that run, and prefetched jobs go back', async () => {
  await using t = await setupReplicas()
  using runs = heldRuns()
  let quick = 0
  await t.mill.enqueueMany(call, repeated('x', 3_000))
  const other = await t.join()
  await other
    .worker({ concurrency: 50 })
    .handle(call, async (name) => {
      quick += 1
      if (quick > 500) await runs.hold(name)
    })
    .start()
  await until(() => runs.running.length === 50, { every: 1 })
  await t.mill.queues.limit('api', { concurrency: 5 })
  await until(async () => (await countOf(t.sql, 'leases')) === 50)
  await until(async () => (await countOf(t.sql, `leases where limited_queue = 'api'`)) === 50)
  for (const _ of range(47)) runs.end()
  await until(() => runs.running.length >= 5)
  await t.idle()
  expect(runs.started).toHaveLength(52)
})

test(
  'a first limit waits for a lease that a transaction has locked, with few statements',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    await t.mill.enqueue(call, 'first')
    await t.mill.worker().handle(call, runs.hold).start()
    await until(() => runs.running.length === 1)
    await t.sql.query('begin')
    await t.sql.query('select from leases for update')
    await t.mill.queues.limit('api', { concurrency: 2 })
    await t.mill.enqueueMany(call, ['second', 'third'])
    await t.pass(2_000, 50)
    expect(t.statements.count('include_running_jobs')).toBeGreaterThan(0)
    expect(t.statements.count('include_running_jobs')).toBeLessThan(12)
    expect(runs.started).toHaveLength(1)
    await t.sql.query('rollback')
    await t.passUntil(() => runs.started.length > 1, 500)
    expect(runs.started).toHaveLength(2)
  },
)

test('the limit of one group replaces perGroup for it, and null lifts it', async () => {
  await using t = await setupReplicas()
  using runs = heldRuns()
  await t.mill.queues.limit('api', PER_KEY)
  for (const group of ['a', 'b', 'c']) await t.mill.enqueueMany(call, repeated(group, 4), { group })
  await t.mill.worker({ concurrency: 20 }).handle(call, runs.hold).start()
  await until(() => runs.started.length === 3)
  await t.mill.queues.limit('api', { concurrency: 2 }, { group: 'b' })
  await t.mill.queues.limit('api', { concurrency: null }, { group: 'c' })
  await until(() => runs.started.length >= 7)
  await t.idle()
  expect(runs.started.toSorted().join('')).toBe('abbcccc')
})

test(
  'a full group with a backlog at the front of the queue blocks no other group',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('api', PER_KEY)
    await t.mill.enqueueMany(call, repeated('big', 2_000), { group: 'a', priority: 0 })
    t.clock.advance(1_000)
    await t.mill.enqueueMany(call, repeated('small', 5), { group: 'b' })
    await t.mill
      .worker()
      .handle(call, (name) => (name === 'big' ? runs.hold(name) : undefined))
      .start()
    await t.completed(5)
    expect(runs.started).toEqual(['big'])
  },
)

test(
  'a delayed or retrying job does not block its key, whatever its kind, dedup key and priority',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    const settings = {
      input,
      queue: 'api',
      limits: PER_KEY,
      dedup: { key: (name: string) => name, scope: 'live', due: 'earlier' },
    } as const
    const [bill, refund] = [defineJob('bill', settings), defineJob('refund', settings)]
    const group = 'account 7'
    const nextMonth = new Date(t.clock.now() + 30 * 86_400_000)
    await t.mill.enqueue(bill, 'next month', { group, at: nextMonth, priority: 0 })
    await t.mill.enqueue(bill, 'fails', {
      group,
      priority: 1,
      retry: { backoff: { type: 'fixed', base: '1h' } },
    })
    await t.mill.enqueue(refund, 'low', { group, priority: 'low' })
    await t.mill.enqueue(bill, 'high', { group, priority: 'high' })
    await t.mill.enqueue(bill, 'high', { group, priority: 'high' })
    async function handle(name: string): Promise<void> {
      await runs.hold(name)
      if (name === 'fails') throw new Error('later')
    }
    await t.mill.worker({ fairness: 'strict' }).handle(bill, handle).handle(refund, handle).start()
    for (const name of ['fails', 'high', 'low']) {
      await until(() => runs.running.length > 0)
      await t.idle()
      expect(runs.running).toEqual([name])
      runs.end()
    }
    await t.completed(2)
    expect(await countOf(t.sql, 'ready')).toBe(2)
  },
)

test('a handler that ignores its timeout has no lease, and is not counted', SLOW, async () => {
  await using t = await manualReplicas()
  using runs = heldRuns()
  await t.mill.queues.limit('api', { concurrency: 1 })
  await t.mill.enqueue(call, 'deaf', { timeout: '1s', retry: { failures: 1 }, priority: 0 })
  await t.mill.enqueue(call, 'next')
  await t.mill.worker().handle(call, runs.hold).start()
  await t.passUntil(() => runs.started.length === 2, 1_000)
  expect(runs.running).toEqual(['deaf', 'next'])
  expect(await countOf(t.sql, `finished where state = 'dead'`)).toBe(1)
})

test('a slot that another client frees is used within a second', SLOW, async () => {
  await using t = await manualReplicas()
  await t.mill.queues.limit('api', { concurrency: 1 })
  await t.mill.enqueueMany(call, ['a', 'b'])
  const [handle] = await t.mill.claim({ kinds: [call] })
  const other = await t.join()
  await other
    .worker()
    .handle(call, () => undefined)
    .start()
  await until(() => t.statements.count('claim_limited_jobs') >= 2)
  await t.idle()
  await handle?.complete()
  await t.pass(1_000)
  await t.completed(2)
})

test('mill.claim keeps the limits, also beside another client, and returns fewer jobs', async () => {
  await using t = await manualReplicas()
  await t.mill.queues.limit('api', { concurrency: 5, perGroup: { concurrency: 2 } })
  for (const group of ['a', 'b', 'c']) await t.mill.enqueueMany(call, repeated(group, 5), { group })
  const options = { kinds: [call], limit: 10, lease: 3_600_000 }
  const mills = [t.mill, await t.join()]
  const handles = (await Promise.all(mills.map((mill) => mill.claim(options)))).flat()
  const groups = handles.map(({ group }) => group)
  expect(
    ['a', 'b', 'c'].map((group) => occurrences(groups, group)).toSorted((a, b) => a - b),
  ).toEqual([1, 2, 2])
  expect(handles[0]?.leaseEndsAt.getTime()).toBe(t.clock.now() + 3_600_000)
  expect(await t.mill.claim(options)).toEqual([])
  await handles[0]?.complete()
  expect(await t.mill.claim(options)).toHaveLength(1)
})

test.each([
  { concurrency: 10, stepMs: 300 },
  { concurrency: 1, stepMs: 300 },
  { concurrency: 1, stepMs: 1_500 },
])(
  'a worker with another kind is offered the slot of a full queue by one with $concurrency slots and runs of $stepMs ms',
  SLOW,
  async ({ concurrency, stepMs }) => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('api', { concurrency: 1 })
    await t.mill.enqueueMany(call, repeated('call', 100))
    await t.mill.worker({ concurrency }).handle(call, runs.hold).start()
    await until(() => runs.running.length === 1)
    await t.mill.enqueue(report, 'report')
    const other = await t.join()
    await other.worker().handle(report, runs.hold).start()
    await t.listening(2)
    const [startedAt, claimsBefore] = [t.clock.now(), t.statements.count('claim_limited_jobs')]
    while (!runs.started.includes('report') && runs.started.length < 40) {
      await t.pass(stepMs)
      runs.end()
      await until(() => runs.running.length === 1)
    }
    expect(runs.started).toContain('report')
    const seconds = (t.clock.now() - startedAt) / 1_000

    const claims = t.statements.count('claim_limited_jobs') - claimsBefore
    expect(claims).toBeLessThanOrEqual(2 * runs.started.length + 3 * seconds + 5)
  },
)

test('a worker that stops passes its slots on at once', SLOW, async () => {
  await using t = await manualReplicas()
  using runs = heldRuns()
  await t.mill.queues.limit('api', { concurrency: 1 })
  await t.mill.enqueueMany(call, ['a', 'b'])
  const worker = t.mill.worker().handle(call, runs.hold)
  await worker.start()
  await until(() => runs.running.length === 1)
  const claims = t.statements.count('claim_limited_jobs')
  const other = await t.join()
  await other
    .worker()
    .handle(call, () => undefined)
    .start()
  await until(() => t.statements.count('claim_limited_jobs') > claims)
  await t.listening(2)
  await t.idle()
  const stopped = worker.stop()
  runs.end()
  await stopped
  await t.completed(2)
})
