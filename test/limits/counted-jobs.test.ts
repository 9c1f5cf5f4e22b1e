import { expect, test } from 'vitest'
import { defineHandlers, defineJob, RateLimited, typed } from '../../src/index.ts'
import type { HookInput, Mill, QueueLimits } from '../../src/index.ts'
import { manualSetup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { ENVIRONMENTS } from '../testing/shop.ts'
import { countOf, setupReplicas, manualReplicas, range, repeated, SLOW } from './replicas.ts'

const input = typed<string>()
const order = defineJob('order', {
  input,
  queue: 'orders',
  group: 'acme',
  signals: { go: typed<null>() },
})
const relay = defineJob('relay', { input, queue: 'other' })
const PER_KEY = { perGroup: { concurrency: 1, counts: 'jobs' } } as const
const SERIAL = { concurrency: 1, counts: 'jobs' } as const
const DAILY = { rate: { limit: 1, per: '1d' }, counts: 'jobs' } as const

const claim = (mill: Mill) => mill.claim({ kinds: [order], queues: ['orders'], limit: 9 })
const inputs = async (mill: Mill) => (await claim(mill)).map((handle) => handle.input)

/** `first` waits for a retry in an hour, and `second` for a slot. */
async function holding(mill: Mill, limits: QueueLimits = PER_KEY) {
  await mill.queues.limit('orders', limits)
  const first = await mill.enqueue(order, 'first')
  const [handle] = await claim(mill)
  await handle?.retry({ delay: '1h' })
  const second = await mill.enqueue(order, 'second', { priority: 0 })
  expect(await inputs(mill)).toEqual([])
  return { first: first.id, second: second.id }
}

/** A parent calls a child in its queue, and through another queue a grandchild in another group. */
const families = (log: string[]) =>
  defineHandlers()
    .handle(relay, (name, run) => run.call(order, `${name} grandchild`, { group: 'other' }))
    .handle(order, async (name, run) => {
      await run.step('start', () => void log.push(name))
      if (name.includes('child')) return run.sleep('nap', '20ms')
      await run.call(order, `${name} child`)
      await run.call(relay, name)
      await run.step('end', () => void log.push(`${name} end`))
    })
const FAMILIES = ['a', 'b'].flatMap((name) =>
  ['', ' child', ' grandchild', ' end'].map((part) => name + part),
)

for (const limits of [PER_KEY, SERIAL]) {
  const options = slowUnless(limits === PER_KEY)
  test(
    `workflows with descendants run one after another: ${JSON.stringify(limits)}`,
    options,
    async () => {
      await using t = await setupReplicas()
      const log: string[] = []
      await t.mill.queues.limit('orders', limits)
      await t.mill.enqueueMany(order, ['a', 'b'])
      for (const mill of [t.mill, await t.join()]) await mill.worker().use(families(log)).start()
      await t.completed(8)
      expect(log).toEqual(FAMILIES)
    },
  )
}

test.each(ENVIRONMENTS)('a drain counts jobs too: %s', SLOW, async (_name, open) => {
  await using mill = await open()
  const log: string[] = []
  await mill.queues.limit('orders', SERIAL)
  await mill.enqueueMany(order, ['a', 'b'])
  await mill.drain(families(log), { for: '1m' })
  expect(log).toEqual(FAMILIES)
})

test.each([PER_KEY, SERIAL, DAILY])(
  'a signal resumes a workflow at once, ahead of urgent jobs: %j',
  SLOW,
  async (limits) => {
    await using t = await manualReplicas()
    const resumed: string[] = []
    await t.mill.queues.limit('orders', limits)
    const { id } = await t.mill.enqueue(order, 'first')
    await t.mill
      .worker()
      .handle(order, async (name, run) => {
        await run.waitFor('go')
        resumed.push(name)
      })
      .start()
    await t.passUntil(() => countOf(t.sql, `ready where reason = 'suspend'`), 20)
    await t.mill.enqueueMany(order, repeated('urgent', 300), { priority: 0 })
    await t.pass(600_000)
    expect(await countOf(t.sql, 'ready where run = 0')).toBe(300)
    expect(await t.mill.health.attention()).toEqual([])
    await t.mill.signal(order, id, 'go', null)
    await t.completed(1)
    expect(resumed).toEqual(['first'])
  },
)

test('a job keeps its slot through a pause, a hold, a failure and a restart', async () => {
  await using t = await manualReplicas()
  const runs: string[] = []
  await t.mill.queues.limit('orders', PER_KEY)
  await t.mill.enqueueMany(order, ['first', 'second'])
  await t.mill
    .worker()
    .handle(order, (name, run) => {
      runs.push(name)
      if (name !== 'first') return undefined
      if (run.number === 1) return run.pause({ for: '1s' })
      if (run.number === 2) throw new RateLimited('1s')
      if (run.number === 3) throw new Error('down')
      return run.restart('restarted')
    })
    .start()
  await t.passUntil(() => runs.includes('second'), 5_000)
  expect(runs).toEqual([...repeated('first', 4), 'restarted', 'second'])
})

test('a job keeps its slot through a crash', async () => {
  await using t = await manualSetup()
  await holding(t.mill)
  const runs: string[] = []
  await until(async () => {
    t.clock.leap(3_600_000)
    return runs.push(...(await inputs(t.mill))) >= 2
  })
  expect(runs).toEqual(['first', 'first'])
})

test.each<readonly [string, (mill: Mill, id: string) => Promise<unknown>]>([
  ['a removal', (mill, id) => mill.jobs.remove(id)],
  [
    'a cancellation and a retry',
    (mill, id) => mill.jobs.cancel(id).then(() => mill.jobs.retry(id)),
  ],
  [
    'a move there and back',
    async (mill, id) => {
      for (const queue of ['other', 'orders']) await mill.jobs.reschedule(id, { queue })
    },
  ],
  ['counting runs again', (mill) => mill.queues.limit('orders', { concurrency: 1 })],
])('%s frees the slot', async (_name, change) => {
  await using t = await manualSetup()
  await change(t.mill, (await holding(t.mill)).first)
  expect(await inputs(t.mill)).toEqual(['second'])
})

test('explain names the holder, which needs a worker once it is due', SLOW, async () => {
  await using t = await manualSetup()
  const { first, second } = await holding(t.mill)
  expect((await t.mill.jobs.explain(second)).reasons).toContainEqual({
    code: 'queue-at-cap',
    running: 1,
    cap: 1,
    limit: { type: 'concurrency', group: 'acme', heldBy: [first] },
  })
  expect(await t.mill.queues.list()).toMatchObject([{ startable: 0, limits: { holding: 1 } }])
  t.clock.leap(3_600_000)
  expect((await t.mill.jobs.explain(first)).reasons).toMatchObject([{ code: 'no-worker' }])
  expect(await t.mill.queues.list()).toMatchObject([{ startable: 1, limits: { isWaiting: true } }])
  t.clock.leap(120_000)
  expect(await t.mill.queues.list()).toMatchObject([{ limits: { isWaiting: false } }])
  await t.sql.query('begin; select from ready for update')
  expect(await inputs(t.mill)).toEqual([])
  await t.sql.query('rollback')
  await t.mill.queues.pause('orders', { group: 'acme' })
  expect(await inputs(t.mill)).toEqual([])
  await t.mill.queues.resume('orders', { group: 'acme' })
  expect(await inputs(t.mill)).toEqual(['first'])
})

test(
  'a job with a slot of its group still pays a rate of the queue that counts runs',
  SLOW,
  async () => {
    await using t = await manualSetup()
    await holding(t.mill, {
      ...PER_KEY,
      rates: [{ limit: 1, per: '2h', burst: 1, counts: 'runs' }],
    })
    t.clock.leap(3_600_000)
    expect(await inputs(t.mill)).toEqual([])
    t.clock.leap(3_600_000)
    expect(await inputs(t.mill)).toEqual(['first'])
  },
)

test(
  'workflows and children from before the option take turns without a deadlock',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    const log: string[] = []
    await t.mill.enqueueMany(order, range(3).map(String))
    await t.mill
      .worker()
      .handle(order, async (name, run) => {
        if (name === 'child') return
        const child = run.call(order, 'child', { delay: '2m' })
        await run.sleep('nap', '1m')
        await run.step('start', () => void log.push('start'))
        await child
        log.push('end')
      })
      .start()
    await t.passUntil(
      async () => (await countOf(t.sql, `ready where reason = 'suspend'`)) === 3,
      20,
    )
    await t.mill.queues.limit('orders', PER_KEY)
    await t.passUntil(() => log.length === 6, 15_000)
    expect(log).toEqual(repeated(['start', 'end'], 3).flat())
  },
)

test('a child that has taken a slot before its parent does not block it', SLOW, async () => {
  await using t = await manualReplicas()
  const { id } = await t.mill.enqueue(order, 'parent')
  let hasResumed = false
  const handlers = defineHandlers().handle(order, async (name, run) => {
    if (name === 'child') return void (await run.waitFor('go'))
    const child = run.call(order, 'child')
    await run.waitFor('go')
    hasResumed = true
    await child
  })
  await t.mill.worker().use(handlers).start()
  await t.passUntil(async () => (await countOf(t.sql, `ready where reason = 'suspend'`)) === 2, 20)
  // As if the first claim under the new limit had taken the child.
  await t.sql.query(`update ready set slot = 'own' where job_id <> $1`, [id])
  await t.mill.queues.limit('orders', PER_KEY)
  await t.passUntil(() => t.statements.names.includes('due_slots'), 1_000)
  await t.mill.signal(order, id, 'go', null)
  await t.passUntil(() => hasResumed, 5_000)
  expect(await countOf(t.sql, 'finished')).toBe(0)
})

test('children of a parent without a group take the slots of their groups', async () => {
  await using t = await setupReplicas()
  const log: string[] = []
  const dispatch = defineJob('dispatch', { queue: 'orders', limits: PER_KEY })
  await t.mill.enqueue(dispatch)
  await t.mill
    .worker()
    .handle(dispatch, (_input, run) => run.callMany(order, ['a', 'b']))
    .handle(order, (name, run) => {
      log.push(name)
      return run.number === 1 ? run.pause({ for: '20ms' }) : undefined
    })
    .start()
  await t.completed(3)
  expect(log).toEqual(['a', 'a', 'b', 'b'])
})

test(
  'a parent outlives the hook of its child, and a worker that runs until idle finishes all',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    const hook = defineJob('hook', { input: typed<HookInput>(), queue: 'orders', group: 'acme' })
    const doomed = defineJob('doomed', {
      queue: 'orders',
      group: 'acme',
      retry: { failures: 1 },
      whenDead: hook,
      limits: SERIAL,
    })
    await t.mill.enqueue(order, 'a')
    await t.mill
      .worker()
      .handle(hook, () => undefined)
      .handle(doomed, () => Promise.reject(new Error('down')))
      .handle(order, (_name, run) => run.call(doomed).catch(() => undefined))
      .run({ until: 'idle' })
    expect(await countOf(t.sql, 'finished')).toBe(3)
  },
)

test.each([PER_KEY, SERIAL])(
  'a child waits for a slot in another queue, unless that would be a deadlock: %j',
  SLOW,
  async (limits) => {
    await using t = await manualReplicas()
    const log: string[] = []
    for (const queue of ['orders', 'returns']) await t.mill.queues.limit(queue, limits)
    const first = await t.mill.enqueue(order, 'returns')
    const second = await t.mill.enqueue(order, 'orders', { queue: 'returns' })
    await t.mill
      .worker({ queues: ['orders', 'returns'] })
      .handle(order, async (queue, run) => {
        if (queue === 'child') return void log.push(run.queue)
        await run.waitFor('go')
        await run.call(order, 'child', { queue })
      })
      .start()
    await t.pass(1_000)
    await t.mill.signal(order, first.id, 'go', null)
    await t.pass(60_000, 10_000)
    expect(log).toEqual([])

    await t.mill.signal(order, second.id, 'go', null)
    await until(async () => {
      await t.pass(10_000)
      return (await countOf(t.sql, 'finished')) === 4
    })
    expect(log.toSorted()).toEqual(['orders', 'returns'])
  },
)

test(
  'a workflow from before the option passes the backlog once its priority is raised',
  SLOW,
  async () => {
    await using t = await manualSetup()
    const { mill } = t
    const waiting = defineHandlers().handle(
      order,
      async (_name, run) => void (await run.waitFor('go')),
    )
    const { id } = await mill.enqueue(order, 'old')
    await using worker = mill.worker().use(waiting)
    await worker.start()
    await until(
      async () => (await mill.jobs.list({ waiting: 'suspended' }).page()).items.length === 1,
    )
    await worker.stop()

    await mill.enqueueMany(order, ['a', 'b'], { priority: 4 })
    await mill.jobs.reschedule(
      { queue: 'orders', waiting: ['suspended', 'paused', 'retrying'] },
      { priority: 0 },
    )
    await mill.queues.limit('orders', PER_KEY)
    const [holder] = await claim(mill)
    await mill.jobs.signal(order, id, 'go', null)
    expect(await inputs(mill)).toEqual([])
    await holder?.complete()
    expect(await inputs(mill)).toEqual(['old'])
  },
)
