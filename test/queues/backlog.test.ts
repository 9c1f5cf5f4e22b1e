import { defineJob, RateLimited, typed } from 'millrace'
import type { GroupListOptions } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../support/collect.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const sync = defineJob('sync', { input: typed<string>(), queue: 'sync', group: (tenant) => tenant })
const plain = defineJob('plain', { input: typed<number>(), queue: 'sync', cost: 3 })
const every = (seconds: number) => ({ limit: 1, per: seconds * 1_000, burst: 1 })
const after = (seconds: number): Date => new Date(NOON + seconds * 1_000)
const enqueue = ({ mill }: Setup, tenants: string) => mill.enqueueMany(sync, tenants.split(''))

test('the order by backlog has the same groups as that by name, the most due jobs first', async () => {
  await using t = await manualSetup()
  const groups = (options: GroupListOptions) => t.mill.queues.groups('sync', options)
  await enqueue(t, 'r')
  await t.mill.claim({ kinds: [sync] })
  await t.mill.enqueue(sync, 'a', { expires: '1s' })
  t.clock.advance(2_000)
  await enqueue(t, 'abbcccdd')
  await t.mill.enqueue(sync, 'l', { delay: '1h' })
  await t.mill.enqueue(plain, 1)
  await t.mill.queues.pause('sync', { group: 'p' })
  await t.mill.queues.limit('sync', { concurrency: 1 }, { group: 'o' })

  const ranked = await collect(groups({ order: 'backlog' }))
  expect(ranked.map(({ group }) => group).join('')).toBe('cbdalopr')
  expect(await collect(groups({}))).toEqual(
    ranked.toSorted((a, b) => a.group.localeCompare(b.group)),
  )
  const first = await groups({ order: 'backlog', limit: 4 }).page()
  const cursor = first.next ?? ''
  expect(first.items).toEqual(ranked.slice(0, 4))
  expect(await groups({ order: 'backlog', limit: 4, cursor }).page()).toEqual({
    items: ranked.slice(4),
    next: null,
  })
  expect(() => groups({ cursor })).toThrow('the same listing')
  expect(() => groups({ order: 'backlog', from: 'a' })).toThrow('the order by name')
})

test('the slowest limit binds, and paused jobs do not count', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const { queues } = t.mill
  await enqueue(t, 'aabbbb')
  expect(await queues.backlog('sync')).toBeNull()
  await queues.limit('sync', { concurrency: 10 })
  expect(await queues.backlog('sync')).toBeNull()
  await queues.limit('sync', { rate: every(10), perGroup: { rate: every(15) } })
  expect(await queues.backlog('sync')).toEqual({
    due: 6,
    limit: { type: 'rate' },
    drainsAt: after(50),
  })
  await queues.limit('sync', { rate: every(100) }, { group: 'a' })
  expect(await queues.backlog('sync')).toMatchObject({
    limit: { group: 'a' },
    drainsAt: after(100),
  })
  await queues.pause('sync', { group: 'a' })
  expect(await queues.backlog('sync')).toEqual({
    due: 4,
    limit: { type: 'rate', group: 'b' },
    drainsAt: after(45),
  })
  await queues.pause('sync')
  expect(await queues.backlog('sync')).toBeNull()
})

test(
  'under a rate with costs, the last job starts at the estimated time',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.queues.limit('sync', { rate: every(1) })
    await t.mill.enqueueMany(plain, [1, 2, 3, 4])
    const backlog = await t.mill.queues.backlog('sync')
    let started = (await t.mill.claim({ kinds: [plain] })).length
    while (started < 4) {
      t.clock.advance(1_000)
      started += (await t.mill.claim({ kinds: [plain] })).length
    }
    expect(backlog?.drainsAt).toEqual(new Date(t.clock.now()))
  },
)

test(
  'a concurrency limit has an estimate once a run has ended, and a longer hold binds instead',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const backlog = () => t.mill.queues.backlog('sync')
    await t.mill.queues.limit('sync', { concurrency: 1 })
    await enqueue(t, 'aaaa')
    const [first] = await t.mill.claim({ kinds: [sync] })
    expect(await backlog()).toEqual({ due: 3, limit: { type: 'concurrency' }, drainsAt: null })
    t.clock.advance(5_000)
    await first?.complete()
    t.clock.advance(15_000)
    await until(async () => (await backlog()) !== null)
    expect(await backlog()).toMatchObject({ limit: { type: 'concurrency' }, drainsAt: after(30) })
    const [second] = await t.mill.claim({ kinds: [sync] })
    await second?.retry({ error: new RateLimited('100s', { scope: 'group' }) })
    expect(await backlog()).toEqual({
      due: 2,
      limit: { type: 'hold', group: 'a' },
      drainsAt: after(120),
    })
  },
)
