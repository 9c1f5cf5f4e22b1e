import { setTimeout as pause } from 'node:timers/promises'
import { defineJob } from 'millrace'
import { expect, test } from 'vitest'
import { gate } from '../support/gate.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { loadCode } from './crashes/load.ts'
import { SIGNALS_PAGE } from './reviews.ts'
import { formatCounts, RACE_OPTIONS, ROUNDS } from './rounds.ts'

const slow = { tags: ['slow'] }

async function startWorker({ mill }: Setup, pollFeed: (feed: string) => Promise<void>) {
  const code = loadCode([SIGNALS_PAGE, '.handle(watchFeed'], { mill, pollFeed })
  const worker = mill.worker({ poll: '100ms' })
  for (const handlers of code.handlers()) worker.use(handlers)
  await worker.start()
  return {
    kind: code.get('watchFeed'),
    subscribe: code.get<(feed: string) => Promise<{ id: string }>>('subscribe'),
    unsubscribe: code.get<(feed: string) => Promise<{ applied: number }>>('unsubscribe'),
  }
}

async function countUnfinished({ mill }: Setup): Promise<number> {
  return (await mill.jobs.count({ state: ['pending', 'running'] })).value
}

test('a job that enqueues its successor escapes a cancel by key', slow, async () => {
  await using t = await setup()
  using poll = gate()
  const kind = defineJob('chain', { dedup: { key: 'a', scope: 'live' } })
  const { id } = await t.mill.enqueue(kind)
  const worker = t.mill.worker().handle(kind, async (_input, run) => {
    await run.enqueue(kind, undefined, { name: 'next', delay: '5m' })
    await poll.enter('a')
  })
  await worker.start()
  await until(() => poll.now === 1)
  expect(await t.mill.jobs.cancel({ kind, dedupKey: 'a' })).toMatchObject({ applied: 1 })
  poll.open()
  await t.mill.jobs.wait(id)
  expect(await countUnfinished(t)).toBe(1)
})

test('the loop ends if it is cancelled during a poll that ignores its signal', async () => {
  await using t = await setup()
  using poll = gate()
  const { subscribe, unsubscribe } = await startWorker(t, poll.enter)
  const { id } = await subscribe('a')
  await until(() => poll.now === 1)
  await unsubscribe('a')
  poll.open()
  expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'cancelled' })
  expect(await countUnfinished(t)).toBe(0)
})

test.for([
  { via: 'the client', options: {} },
  { via: 'a transaction', options: {} },
  { via: 'the client without notifications', options: { wake: 'poll' } },
] as const)(
  'no busy loop survives a cancel by $via at a random moment',
  RACE_OPTIONS,
  async ({ via, options }, { annotate }) => {
    await using t = await setup(options)
    const polls = new Map<string, number>()
    const { kind, unsubscribe } = await startWorker(t, async (feed) => {
      polls.set(feed, (polls.get(feed) ?? 0) + 1)
      await pause(Math.random() * 5)
    })
    async function cancelInTransaction(dedupKey: string) {
      await t.sql.query('begin')
      const result = await t.mill.in(t.sql).jobs.cancel({ kind, dedupKey })
      await t.sql.query('commit')
      return result
    }
    const cancel = via === 'a transaction' ? cancelInTransaction : unsubscribe

    const states: string[] = []
    for (let round = 0; round < ROUNDS; round += 1) {
      const feed = `feed ${round}`
      const { id } = await t.mill.enqueue(kind, { feed, intervalMs: (round % 3) * 10 })
      await until(() => (polls.get(feed) ?? 0) >= 2)
      await pause(Math.random() * 50)
      expect(await cancel(feed)).toMatchObject({ applied: 1 })
      states.push((await t.mill.jobs.wait(id, { timeout: '1m' })).state)
    }
    expect(new Set(states)).toEqual(new Set(['cancelled']))
    expect(await countUnfinished(t)).toBe(0)
    await annotate(formatCounts(states))
  },
)
