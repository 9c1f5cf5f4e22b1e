import { expect, test } from 'vitest'
import { defineJob, GiveUp, typed } from '../../src/index.ts'
import { until } from '../support/until.ts'
import {
  setupReplicas,
  heldRuns,
  manualReplicas,
  occurrences,
  range,
  repeated,
  SLOW,
} from './replicas.ts'

const input = typed<string>()
const sync = defineJob('sync', { input, queue: 'sync', group: (tenant) => tenant })
/** Its jobs have a group only if the call gives one. */
const plain = defineJob('plain', { input, queue: 'sync' })

test(
  'a job keeps its group through a retry, a pause, a suspension, jobs.retry and jobs.copy',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    const groups: unknown[] = []
    let hasGivenUp = false
    const retry = { backoff: { type: 'fixed', base: 1 } } as const
    const { id } = await t.mill.enqueue(plain, 'x', { group: 'acme', retry })
    await t.mill
      .worker()
      .handle(plain, async (_input, run) => {
        groups.push([run.queue, run.group])
        if (groups.length === 1) throw new Error('once')
        if (groups.length === 2) return run.pause({ for: 1 })
        if (hasGivenUp) return undefined
        await run.sleep('nap', 200)
        hasGivenUp = true
        throw new GiveUp('enough')
      })
      .start()
    await t.passUntil(async () => (await t.mill.jobs.get(id))?.state === 'dead', 100)
    await t.mill.jobs.retry(id)
    await t.completed(1)
    await t.mill.jobs.copy(id)
    await t.completed(2)
    expect(groups.length).toBeGreaterThanOrEqual(6)
    expect(groups).toEqual(repeated(['sync', 'acme'], groups.length))
  },
)

test('a recovered job keeps its group', SLOW, async () => {
  await using t = await manualReplicas()
  const groups: unknown[] = []
  await t.mill.enqueue(plain, 'x', { group: 'acme', lease: '1s' })
  expect(await t.mill.claim({ kinds: [plain] })).toMatchObject([{ queue: 'sync', group: 'acme' }])
  const other = await t.join()
  await other
    .worker()
    .handle(plain, (_input, { group, number }) => void groups.push([group, number]))
    .start()
  await t.passUntil(() => groups.length > 0, 1_000)
  expect(groups).toEqual([['acme', 2]])
})

test('a merge that replaces the input takes the new group, with acrossGroups', async () => {
  await using t = await manualReplicas()
  const save = defineJob('save', {
    input,
    group: (tenant) => tenant,
    dedup: { key: 'k', debounce: '10s', acrossGroups: true },
  })
  const first = await t.mill.enqueue(save, 'acme')
  const second = await t.mill.enqueue(save, 'globex')
  expect(second.id).toBe(first.id)
  t.clock.advance(10_000)
  expect(await t.mill.claim({ kinds: [save], limit: 5 })).toMatchObject([
    { input: 'globex', group: 'globex' },
  ])
})

test.each([
  { limits: {}, concurrency: 1 },
  { limits: {}, concurrency: 4 },
  { limits: { concurrency: 1 }, concurrency: 10 },
  { limits: { concurrency: 3 }, concurrency: 10 },
])(
  'groups with backlogs of any size, and the jobs without a group, get equal numbers of starts: $limits, $concurrency slots',
  SLOW,
  async ({ limits, concurrency }) => {
    await using t = await setupReplicas()
    await t.mill.queues.limit('sync', limits)
    await t.mill.enqueueMany(sync, [
      ...repeated('a', 2_000),
      ...repeated('b', 100),
      ...repeated('c', 100),
    ])
    await t.mill.enqueueMany(plain, repeated('none', 100))
    const started: string[] = []
    const record = (name: string): void => void started.push(name)
    await t.mill
      .worker({ queues: 'all', concurrency, ahead: 0 })
      .handle(sync, record)
      .handle(plain, record)
      .start()
    await until(() => started.length >= 80)
    const counted = started.slice(0, 80)
    for (const name of ['a', 'b', 'c', 'none'])
      expect(Math.abs(occurrences(counted, name) - 20)).toBeLessThanOrEqual(concurrency)
  },
)

test.each([{}, { concurrency: 1 }])(
  'a group that had no due jobs does not wait for a round of all busy groups: %o',
  SLOW,
  async (limits) => {
    await using t = await setupReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('sync', limits)
    await t.mill.enqueueMany(
      sync,
      range(200).map((n) => `busy ${n % 20}`),
    )
    await t.mill.worker({ concurrency: 1, ahead: 0 }).handle(sync, runs.hold).start()
    for (const count of range(26)) {
      await until(() => runs.started.length > count)
      if (count === 22) await t.mill.enqueue(sync, 'new').then(t.idle)
      runs.end()
    }
    expect(runs.started.slice(23, 26)).toContain('new')
  },
)

test.each([{}, { concurrency: 10 }])(
  'priorities order the jobs of one group, and not the groups: %o',
  SLOW,
  async (limits) => {
    await using t = await setupReplicas()
    await t.mill.queues.limit('sync', limits)
    await t.mill.enqueueMany(plain, repeated('a low', 20), { group: 'a', priority: 'low' })
    await t.mill.enqueueMany(plain, repeated('a high', 20), { group: 'a', priority: 'high' })
    for (const group of ['b', 'c', 'd'])
      await t.mill.enqueueMany(plain, repeated(group, 40), { group, priority: 9 })
    const started: string[] = []
    await t.mill
      .worker({ fairness: 'strict', ahead: 0 })
      .handle(plain, (name) => void started.push(name))
      .start()
    await t.completed(160)
    expect(started.lastIndexOf('a high')).toBeLessThan(started.indexOf('a low'))
    expect(started.indexOf('b')).toBeLessThan(started.lastIndexOf('a high'))
  },
)

test.each([{ concurrency: 1 }, { perGroup: { concurrency: 1 } }])(
  'a low priority gets every fourth start of its group also at a limit of 1: %o',
  SLOW,
  async (limits) => {
    await using t = await manualReplicas()
    await t.mill.queues.limit('sync', limits)
    await t.mill.enqueueMany(plain, repeated('high', 60), { group: 'a', priority: 'high' })
    await t.mill.enqueueMany(plain, repeated('low', 60), { group: 'a', priority: 'low' })
    const started: string[] = []
    await t.mill
      .worker()
      .handle(plain, (name) => void started.push(name))
      .start()
    // The worker checks once a second which priorities have jobs.
    await until(() => started.length > 0)
    t.clock.advance(1_000)
    await t.completed(120)
    const from = started.indexOf('low')
    expect(from).toBeLessThan(30)
    expect(occurrences(started.slice(from, from + 32), 'low')).toBe(8)
  },
)

test.each([{}, { perGroup: { concurrency: 5 } }])(
  'a queue with a thousand groups gets no more turns than a queue without groups: %o',
  SLOW,
  async (limits) => {
    await using t = await setupReplicas()
    const mail = defineJob('mail', { input, queue: 'mail' })
    await t.mill.queues.limit('sync', limits)
    await t.mill.enqueueMany(sync, range(1_000).map(String))
    await t.mill.enqueueMany(mail, repeated('x', 1_000))
    const started: string[] = []
    const record = (_input: string, { queue }: { queue: string }): void => void started.push(queue)
    await t.mill
      .worker({ queues: 'all', ahead: 0 })
      .handle(sync, record)
      .handle(mail, record)
      .start()
    await until(() => started.length >= 200)
    const counted = started.slice(0, 200)
    expect(Math.abs(occurrences(counted, 'mail') - 100)).toBeLessThanOrEqual(20)
  },
)

test('the limits of the queue apply to jobs without a group, and perGroup does not', async () => {
  await using t = await setupReplicas()
  using runs = heldRuns()
  await t.mill.queues.limit('sync', {
    concurrency: 3,
    perGroup: { concurrency: 1, rate: { limit: 1, per: '1h' } },
  })
  await t.mill.enqueueMany(plain, repeated('none', 10))
  await t.mill.worker().handle(plain, runs.hold).start()
  await until(() => runs.started.length >= 3)
  await t.idle()
  expect(runs.started).toHaveLength(3)
})

test(
  'pausing a queue pauses its groups, and resuming it leaves a paused group paused',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    const started: string[] = []
    await t.mill.queues.pause('sync')
    await t.mill.queues.pause('sync', { group: 'a' })
    await t.mill.enqueueMany(sync, ['a', 'b'])
    const other = await t.join()
    await other
      .worker()
      .handle(sync, (name) => void started.push(name))
      .start()
    await until(() => t.statements.count('seek_queues') > 0)
    await t.idle()
    expect(started).toEqual([])
    await t.mill.queues.resume('sync')
    await t.completed(1)
    await t.idle()
    expect(started).toEqual(['b'])
    await t.mill.queues.resume('sync', { group: 'a' })
    await t.completed(2)
  },
)

test('a worker that names its queues learns of a group from its notification', SLOW, async () => {
  await using t = await manualReplicas()
  const other = await t.join()
  await other
    .worker({ queues: ['sync'] })
    .handle(plain, () => undefined)
    .start()
  await until(() => t.statements.count('next_due') > 0)
  await t.listening(1)
  await t.idle()
  expect(t.statements.count('seek_queues')).toBe(0)
  await t.mill.enqueue(plain, 'x', { group: 'acme' })
  await t.completed(1)
})

test.each(['listen', 'poll'] as const)(
  'an idle worker that names its queues finds groups that nothing has announced, with wake: %s',
  SLOW,
  async (wake) => {
    await using t = await manualReplicas({ wake: 'poll' })
    const started: string[] = []
    await t.mill.enqueue(plain, 'before', { group: 'a' })
    const other = await t.join({ wake })
    await other
      .worker({ queues: ['sync'], poll: '2s' })
      .handle(plain, (name) => void started.push(name))
      .start()
    await t.passUntil(() => started.length === 1, 5)
    await t.mill.enqueue(plain, 'after', { group: 'b' })
    await t.mill.enqueue(plain, 'delayed', { group: 'c', delay: '5s' })
    await t.passUntil(() => started.length === 3, 500)
    expect(started).toEqual(['before', 'after', 'delayed'])
  },
)

test('a worker that is never idle finds a group that nothing has announced', SLOW, async () => {
  await using t = await manualReplicas({ wake: 'poll' })
  using runs = heldRuns()
  await t.mill.enqueueMany(plain, repeated('none', 100))
  const other = await t.join({ wake: 'poll' })
  await other
    .worker({ queues: ['sync'], concurrency: 1, ahead: 0 })
    .handle(plain, runs.hold)
    .start()
  await until(() => runs.running.length === 1)
  await t.mill.enqueue(plain, 'grouped', { group: 'a' })
  while (!runs.started.includes('grouped')) {
    await t.pass(1_000)
    runs.end()
    await until(() => runs.running.length === 1)
  }
  expect(runs.started.length).toBeLessThan(50)
  expect(t.statements.count('next_due') + t.statements.count('poll_all')).toBe(0)
})

test(
  'a worker does not serve the groups of a queue whose name starts like that of its own',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    const started: string[] = []
    await t.mill.enqueue(plain, 'other', { queue: 'sync2', group: 'a' })
    await t.mill.enqueue(plain, 'own', { group: 'a' })
    await t.mill
      .worker()
      .handle(plain, (name) => void started.push(name))
      .start()
    await t.completed(1)
    await t.idle()
    expect(started).toEqual(['own'])
  },
)

test(
  'jobs of millrace.enqueue_in_group have their group, and keep to its limits',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('sync', { perGroup: { concurrency: 1 } })
    await t.mill
      .worker()
      .handle(plain, (_input, { group }) => runs.hold(group ?? 'none'))
      .start()
    await t.sql.query(
      `select enqueue_in_group(name, 'plain', '"x"', 'sync') from unnest(array['a', 'a', 'ü ''b', null, null]) name`,
    )
    await until(() => runs.started.length >= 4)
    await t.idle()
    expect(runs.started.toSorted()).toEqual(['a', 'none', 'none', "ü 'b"])
    runs.endAll()
    await t.completed(5)
  },
)

test('groups take turns from one call of mill.claim to the next', async () => {
  await using t = await manualReplicas()
  for (const group of ['a', 'b', 'c'])
    await t.mill.enqueueMany(plain, repeated(group, 5), { group })
  const claimed: string[] = []
  for (const _ of range(6))
    for (const handle of await t.mill.claim({ kinds: [plain] })) claimed.push(handle.input)
  expect(claimed).toEqual(['a', 'b', 'c', 'a', 'b', 'c'])
})
