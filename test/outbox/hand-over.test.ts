import { expect, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, GiveUp, typed } from '../../src/index.ts'
import type { Mill, Worker } from '../../src/index.ts'
import { countOf, heldRuns, manualReplicas, range } from '../limits/replicas.ts'
import type { ManualReplicas } from '../limits/replicas.ts'
import { watchJobEvents } from '../support/job-events.ts'
import { assertEachJobInOneTable, assertRunsRecordedOnce } from '../support/mill.ts'
import { proxyTo } from '../support/proxy.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'

const HAND_OVER = 'complete_and_hand_over_keys'
// The key of "a1" is "a".
const key = (name: string): string => name.slice(0, 1)
const hooks = defineOutbox('hooks', { message: typed<string>(), key, onDead: 'continue' })
const job = defineJob('job', { input: typed<string>() })

const named = (prefix: string, count: number): string[] => range(count).map((n) => `${prefix}${n}`)

/** The messages have waited for a second when the worker starts. */
async function sendAll(t: ManualReplicas, names: readonly string[]): Promise<void> {
  for (const name of names) await t.mill.send(hooks, name)
  t.clock.advance(1_000)
}

test('each message after the first takes one statement, and starts after the event of the one before', async () => {
  await using t = await manualReplicas()
  using events = watchJobEvents(t.schema)
  await sendAll(t, named('a', 30))
  const seen: string[] = []
  await t.mill
    .worker()
    .deliver(hooks, (name) => void seen.push(name))
    .start()
  await t.completed(30)
  await t.idle()
  expect(seen).toEqual(named('a', 30))
  expect(t.statements.count(HAND_OVER)).toBe(30)
  expect(t.statements.count('take_turns') + t.statements.count('claim_jobs')).toBeLessThan(10)
  const names = events.all.map(({ event }) => event).filter((event) => event !== 'created')
  expect(names).toEqual(range(30).flatMap(() => ['started', 'completed']))
  await until(async () => (await countOf(t.sql, 'outbox_heads')) === 0)
  expect(await countOf(t.sql, 'outbox_line')).toBe(0)
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test('a message that starts at once is completed like a job', async () => {
  await using t = await manualReplicas()
  await t.mill
    .worker()
    .deliver(hooks, () => undefined)
    .start()
  await t.listening(1)
  await t.mill.send(hooks, 'a0')
  await t.completed(1)
  expect(t.statements.count(HAND_OVER)).toBe(0)
})

/** Starts a worker in which the first message runs, and held jobs have all other slots. More jobs are due. */
async function busyWorker(
  t: ManualReplicas,
  deliver: (name: string) => unknown,
  { mill = t.mill, concurrency = 2 }: { mill?: Mill; concurrency?: number } = {},
) {
  const runs = heldRuns()
  const order: string[] = []
  const worker: Worker = mill
    .worker({ concurrency, ahead: 0 })
    .handle(job, (name) => {
      order.push(name)
      return runs.hold(name)
    })
    .deliver(hooks, async (name) => {
      order.push(name)
      await (name === 'a0' ? runs.hold(name) : deliver(name))
    })
  await worker.start()
  await t.passUntil(() => order.includes('a0'), 5)
  await mill.enqueueMany(job, named('job', 20))
  await t.passUntil(() => runs.running.length === concurrency, 1_000)
  order.length = 0
  return { worker, order, runs, [Symbol.dispose]: runs.endAll }
}

test.each([false, true])(
  'a key does not wait for the backlog of its queue, with a limit for groups: %s',
  async (hasLimit) => {
    await using t = await manualReplicas()
    if (hasLimit) await t.mill.queues.limit('default', { perGroup: { concurrency: 1 } })
    await sendAll(t, named('a', 20))
    using busy = await busyWorker(t, () => undefined)
    busy.runs.end('a0')
    await until(() => busy.order.length >= 20)
    expect(busy.order).toEqual([...named('a', 20).slice(1), 'job1'])
  },
)

test('a key keeps its slot while the jobs that end with it fail or have results', async () => {
  await using t = await manualReplicas()
  await sendAll(t, named('a', 4))
  const other = defineJob('other', { input: typed<number>(), result: typed<number>() })
  using runs = heldRuns()
  await t.mill
    .worker({ concurrency: 3, ahead: 0 })
    .deliver(hooks, (name) => runs.hold(name))
    .handle(other, async (n) => {
      await runs.hold('other')
      if (n % 2 === 0) throw new GiveUp('no')
      return n
    })
    .start()
  await until(() => runs.running.includes('a0'))
  await t.mill.enqueueMany(other, range(20))
  for (const name of named('a', 4)) {
    await until(() => runs.running.length === 3)
    expect(runs.running).toContain(name)
    for (const each of runs.running) runs.end(each)
  }
})

for (const wake of ['listen', 'poll'] as const) {
  test(
    `a due job of a higher priority starts first, and the key keeps its position, with wake: ${wake}`,
    slowUnless(wake === 'listen'),
    async () => {
      await using t = await manualReplicas()
      await sendAll(t, named('a', 4))
      const mill = await t.join({ wake })
      const producer = await t.join({ wake: 'poll' })
      const urgent = (name: string): unknown =>
        name === 'a1' && producer.enqueue(job, 'urgent', { priority: 1 })
      using busy = await busyWorker(t, urgent, { mill })
      busy.runs.end('a0')
      await until(() => busy.runs.running.includes('urgent'))
      await t.idle()
      const { rows } = await t.sql.query(
        `select max(due_at) - min(due_at) < '1 s' as is_close from ready where due_at < 'infinity'`,
      )
      expect(rows).toEqual([{ is_close: true }])
      busy.runs.end('urgent')
      await until(() => busy.order.length >= 5)
      expect(busy.order).toEqual(['a1', 'urgent', 'a2', 'a3', 'job1'])
      await assertEachJobInOneTable(t.sql, t.schema)
    },
  )
}

test('a prefetched job of a higher priority starts first, and other prefetched jobs do not', async () => {
  await using t = await manualReplicas()
  await sendAll(t, named('a', 3))
  using runs = heldRuns()
  await t.mill
    .worker({ concurrency: 2, ahead: 4 })
    .deliver(hooks, (name) => runs.hold(name))
    .handle(job, (name) => (name.startsWith('quick') ? undefined : runs.hold(name)))
    .start()
  await until(() => runs.running.includes('a0'))
  await t.mill.enqueueMany(job, named('quick', 4))
  await t.completed(4)
  await t.mill.enqueueMany(job, named('urgent', 3), { priority: 1 })
  await until(async () => (await countOf(t.sql, 'leases')) === 4)
  await t.idle()
  runs.end('a0')
  await t.completed(5)
  await t.idle()
  runs.end('urgent0')
  await until(() => runs.started.length === 4)
  expect(runs.started).toEqual(['a0', ...named('urgent', 3)])

  runs.end('urgent1')
  await until(() => runs.running.includes('a1'))
  await t.mill.enqueueMany(job, named('later', 3))
  await until(async () => (await countOf(t.sql, 'leases')) >= 4)
  await t.idle()
  runs.end('a1')
  await t.completed(8)
  await t.idle()
  runs.end('urgent2')
  await until(() => runs.started.length === 7)
  expect(runs.started.slice(4)).toEqual(['a1', 'later0', 'a2'])
})

test('messages pay for a rate', async () => {
  await using t = await manualReplicas()
  await t.mill.queues.limit('default', { rate: { limit: 1, per: '1h' } })
  await sendAll(t, named('a', 3))
  const seen: string[] = []
  await t.mill
    .worker()
    .deliver(hooks, (name) => void seen.push(name))
    .start()
  await t.completed(1)
  await t.idle()
  expect(seen).toEqual(['a0'])
})

const STOPS: Readonly<Record<string, (t: ManualReplicas, worker: Worker) => unknown>> = {
  'a pause of its queue': (t) => t.mill.queues.pause('default'),
  'a first limit of its queue': (t) => t.mill.queues.limit('default', { concurrency: 1 }),
  'a pause of the worker': (_t, worker) => void worker.pause(),
  'a stop of the worker': (_t, worker) => void worker.stop(),
  'a change of the queues': (_t, worker) => worker.set({ queues: ['other'] }),
}

test.each(Object.keys(STOPS))('no message starts after %s', async (name) => {
  await using t = await manualReplicas()
  await sendAll(t, named('a', 4))
  using busy = await busyWorker(t, () => STOPS[name]?.(t, busy.worker))
  busy.runs.end('a0')
  await t.completed(2)
  await t.idle()
  expect(busy.order).toEqual(['a1'])
  expect(await countOf(t.sql, `leases where kind = 'hooks'`)).toBe(0)
})

for (const name of Object.keys(STOPS)) {
  test(
    `a message that is leased during ${name} goes back`,
    slowUnless(name === 'a pause of its queue'),
    async () => {
      await using t = await manualReplicas()
      await sendAll(t, named('a', 3))
      using busy = await busyWorker(t, () => undefined)
      const blocker = await t.session()
      await blocker.query('begin; lock outbox_heads')
      busy.runs.end('a0')
      await until(() => t.statements.count(HAND_OVER) === 1)
      await STOPS[name]?.(t, busy.worker)
      await blocker.query('commit')
      await t.completed(1)
      await t.idle()
      expect(await countOf(t.sql, `leases where kind = 'hooks'`)).toBe(0)
      expect(busy.order).toEqual([])
      expect(await countOf(t.sql, `ready where kind = 'hooks' and run = 0`)).toBe(2)
    },
  )
}

for (const [owner, options, cap] of [
  ['the worker', { concurrency: 4 }, {}],
  ['their handler', { concurrency: 20 }, { concurrency: 4 }],
] as const) {
  test(
    `busy keys keep at most half of the slots of ${owner}, and take turns`,
    slowUnless(owner === 'the worker'),
    async () => {
      await using t = await manualReplicas()
      const keys = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
      await sendAll(
        t,
        range(20).flatMap((n) => keys.map((each) => `${each}${n}`)),
      )
      using runs = heldRuns()
      await t.mill
        .worker({ ...options, ahead: 0 })
        .deliver(hooks, (name) => runs.hold(name), cap)
        .start()
      const chained = new Set<string>()
      for (const _round of range(16)) {
        await until(() => runs.running.length === 4)
        await t.idle()
        const before = runs.running
        t.clock.advance(300)
        for (const name of before) runs.end(name)
        await until(() => runs.running.length === 4)
        const kept = runs.running.map(key).filter((each) => before.map(key).includes(each))
        expect(kept.length).toBeLessThanOrEqual(2)
        for (const each of kept) chained.add(each)
      }
      expect(new Set(runs.started.map(key)).size).toBe(keys.length)
      expect(chained.size).toBeGreaterThan(3)
    },
  )
}

test(
  'keys take no more slots because an urgent job of another worker stays due',
  { tags: ['slow'] },
  async () => {
    await using t = await manualReplicas()
    await t.mill.enqueue(defineJob('foreign'), undefined, { priority: 1 })
    await sendAll(
      t,
      range(12).flatMap((n) => ['a', 'b', 'c', 'd'].map((each) => `${each}${n}`)),
    )
    using runs = heldRuns()
    await t.mill
      .worker({ concurrency: 2, ahead: 0 })
      .deliver(hooks, (name) => runs.hold(name))
      .handle(job, (name) => runs.hold(name))
      .start()
    await until(() => runs.running.length === 2)
    await t.pass(10)
    await t.mill.enqueue(job, 'job')
    while (!runs.started.includes('job')) {
      await t.pass(100)
      runs.end()
      await until(() => runs.running.length === 2)
    }
    expect(runs.started.indexOf('job')).toBeLessThan(14)
  },
)

test('a key gives up its slot if long runs have all others for five seconds', async () => {
  await using t = await manualReplicas()
  await sendAll(t, named('a', 20))
  using busy = await busyWorker(t, () => t.clock.advance(1_000))
  busy.runs.end('a0')
  await until(() => busy.order.includes('job1'))
  expect(busy.order).toEqual(['a1', 'a2', 'a3', 'a4', 'a5', 'job1'])
})

test(
  'prefetched jobs that wait too long go back, although a key keeps passing them',
  { tags: ['slow'] },
  async () => {
    await using t = await manualReplicas()
    await sendAll(t, named('a', 20))
    using runs = heldRuns()
    await t.mill
      .worker({ concurrency: 2, ahead: 20 })
      .deliver(hooks, (name) => runs.hold(name))
      .handle(job, (name) => (name.startsWith('quick') ? undefined : runs.hold(name)))
      .start()
    await until(() => runs.running.includes('a0'))
    await t.mill.enqueueMany(job, named('quick', 50))
    await t.completed(50)
    await t.mill.enqueueMany(job, named('slow', 20))
    await until(async () => (await countOf(t.sql, 'leases')) > 20)
    for (const _ of range(6)) {
      await t.pass(200)
      for (const name of runs.running) runs.end(name)
    }
    await t.idle()
    expect(await countOf(t.sql, `ready where reason = 'release'`)).toBeGreaterThan(0)
  },
)

test('a successor that is delayed, cancelled or in another queue is not started for its predecessor', async () => {
  await using t = await manualReplicas()
  await t.mill.send(hooks, 'a0')
  await t.mill.send(hooks, 'a1', { delay: '1m' })
  await t.mill.send(hooks, 'b0')
  await t.mill.jobs.cancel((await t.mill.send(hooks, 'b1')).id)
  await t.mill.send(hooks, 'b2')
  await t.mill.send(hooks, 'c0')
  await t.mill.send(
    defineOutbox('hooks', { message: typed<string>(), key, onDead: 'continue', queue: 'other' }),
    'c1',
  )
  await sendAll(t, ['a2', 'c2'])
  const seen: string[] = []
  const handlers = defineHandlers().deliver(hooks, (name) => void seen.push(name))
  await t.mill.worker().use(handlers).start()
  await t.completed(4)
  await t.idle()
  expect(seen.toSorted()).toEqual(['a0', 'b0', 'b2', 'c0'])
  await t.passUntil(() => seen.length === 6, 20_000)
  expect(seen.slice(4)).toEqual(['a1', 'a2'])
})

test(
  'after a lost response, each message is delivered once and in order',
  { tags: ['slow'] },
  async () => {
    await using t = await manualReplicas()
    await using proxy = await proxyTo(t.url)
    await sendAll(t, named('a', 6))
    const seen: string[] = []
    let lost: Promise<void> | undefined
    const mill = await t.join({ url: proxy.url })
    await mill
      .worker()
      .deliver(hooks, (name) => {
        seen.push(name)
        if (name === 'a2') lost = proxy.dropResponse(HAND_OVER)
      })
      .start()
    await until(() => seen.length === 3)
    await lost
    await t.passUntil(async () => (await countOf(t.sql, 'finished where run = 1')) === 6, 100)
    expect(seen).toEqual(named('a', 6))
    await assertRunsRecordedOnce(t.sql, t.schema)
    await mill.close()
  },
)
