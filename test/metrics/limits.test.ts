// @module-tag slow
import { defineJob, RateLimited, typed } from 'millrace'
import type { Mill, QueueLimits } from 'millrace'
import { metrics } from 'millrace/metrics'
import { expect, test } from 'vitest'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const sync = defineJob('sync', { input: typed<string>(), queue: 'sync', group: (tenant) => tenant })

/** Ten jobs of a large tenant, and two of a small one. */
async function fill(mill: Mill): Promise<void> {
  await mill.enqueueMany(sync, [...Array.from({ length: 10 }, () => 'acme'), 'bolt', 'bolt'])
}

async function gauges(mill: Mill): Promise<{ limited: number | null; wanted: number | null }> {
  const text = await metrics(mill).text()
  const valueOf = (name: string): number | null => {
    const [, value] = new RegExp(`^millrace_${name}\\{queue="sync"\\} (.*)$`, 'm').exec(text) ?? []
    return value === undefined ? null : Number(value)
  }
  return { limited: valueOf('queue_limited'), wanted: valueOf('wanted_slots') }
}

const claim = (mill: Mill, limit: number) => mill.claim({ kinds: [sync], limit, lease: '1h' })

test('a queue without limits wants a slot for each running and due job', async () => {
  await using t = await manualSetup()
  await fill(t.mill)
  await t.mill.enqueue(sync, 'acme', { delay: '1h' })
  await claim(t.mill, 3)
  expect(await gauges(t.mill)).toEqual({ limited: null, wanted: 12 })
})

test.each<readonly [limits: QueueLimits, wanted: number]>([
  [{ concurrency: 5 }, 5],
  [{ perGroup: { concurrency: 3 } }, 5],
  [{ concurrency: 3, perGroup: { concurrency: 2 } }, 3],
])('with %j a queue wants %d slots, and is limited once they are busy', async (limits, wanted) => {
  await using t = await manualSetup()
  await fill(t.mill)
  await t.mill.queues.limit('sync', limits)
  expect(await gauges(t.mill)).toEqual({ limited: 0, wanted })
  await claim(t.mill, 1)
  expect(await gauges(t.mill)).toEqual({ limited: 0, wanted })
  await claim(t.mill, 20)
  expect(await gauges(t.mill)).toEqual({ limited: 1, wanted })
})

test('a queue that runs all its jobs is not limited', async () => {
  await using t = await manualSetup()
  await fill(t.mill)
  await t.mill.queues.limit('sync', { concurrency: 12 })
  await claim(t.mill, 12)
  expect(await gauges(t.mill)).toEqual({ limited: 0, wanted: 12 })
})

test('a rate wants the starts of the next second, and one slot while a job waits for it', async () => {
  await using t = await manualSetup()
  await fill(t.mill)
  await t.mill.queues.limit('sync', { rate: { limit: 4, per: '1s', burst: 2 } })
  expect(await gauges(t.mill)).toEqual({ limited: 0, wanted: 6 })
  await t.mill.queues.limit('sync', { rate: { limit: 1, per: '10m' } })
  for (const job of await claim(t.mill, 5)) await job.complete()
  expect(await gauges(t.mill)).toEqual({ limited: 1, wanted: 1 })
  // The next job may start, and no worker takes it.
  t.clock.advance(601_000)
  expect(await gauges(t.mill)).toEqual({ limited: 0, wanted: 1 })
})

test.each<QueueLimits>([{ concurrency: 2 }, { rate: { limit: 20, per: '1s' } }])(
  'with %j a busy queue stays limited between two runs, if its worker could run more',
  async (limits) => {
    await using t = await manualSetup()
    await t.mill.queues.limit('sync', limits)
    const first = await t.mill.enqueue(sync, 'acme')
    await t.mill.enqueueMany(sync, ['acme', 'acme', 'acme'], { delay: '1s' })
    // Claims skip locked jobs, which prolongs the moment in which the limit allows another run.
    await t.sql.query('begin')
    await t.sql.query('select from ready where job_id <> $1 for update', [first.id])
    await t.mill
      .worker({ concurrency: 20, queues: { sync: 5 } })
      .handle(sync, () => {})
      .start()
    await until(async () => (await t.mill.jobs.get(first.id))?.state === 'completed')
    t.clock.advance(1_000)
    expect(await gauges(t.mill)).toMatchObject({ limited: 1 })
    await t.sql.query('rollback')
  },
)

test.each([
  ['queue', { limited: 1, wanted: 0 }],
  ['group', { limited: 0, wanted: 2 }],
] as const)('jobs want no slots during a hold of their %s', async (scope, during) => {
  await using t = await manualSetup()
  await t.mill.enqueue(sync, 'acme')
  const [job] = await claim(t.mill, 1)
  await fill(t.mill)
  await job?.retry({ error: new RateLimited('5m', { scope }) })
  expect(await gauges(t.mill)).toEqual(during)
  t.clock.advance(301_000)
  expect(await gauges(t.mill)).toEqual({ limited: 0, wanted: 13 })
})

test.each([{}, { concurrency: 5 }])(
  'a paused queue with %j wants only the slots of its running jobs',
  async (limits) => {
    await using t = await manualSetup()
    await fill(t.mill)
    await t.mill.queues.limit('sync', limits)
    await claim(t.mill, 2)
    await t.mill.queues.pause('sync')
    expect(await gauges(t.mill)).toMatchObject({ wanted: 2 })
  },
)

test('the jobs of a paused group want no slots, and do not count as waiting long', async () => {
  await using t = await manualSetup()
  await fill(t.mill)
  await t.mill.queues.pause('sync', { group: 'acme' })
  expect(await gauges(t.mill)).toEqual({ limited: null, wanted: 2 })
  await t.mill.queues.pause('sync', { group: 'bolt' })
  t.clock.advance(600_000)
  expect(await gauges(t.mill)).toEqual({ limited: null, wanted: 0 })
  expect((await metrics(t.mill).text()).split('\n')).toEqual(
    expect.arrayContaining([
      'millrace_oldest_due_seconds{queue="sync",kind="sync"} 0',
      'millrace_queue_paused{queue="sync"} 0',
    ]),
  )
})

test('a due job wants a slot behind thousands of groups that have only later jobs', async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('sync', { concurrency: 5 })
  await t.mill.enqueueMany(
    sync,
    Array.from({ length: 2_500 }, (_, at) => `later-${at}`),
    { delay: '1d' },
  )
  await t.mill.enqueue(sync, 'zenith')
  expect(await gauges(t.mill)).toEqual({ limited: 0, wanted: 1 })
})

test('a group is never a label', async () => {
  await using t = await manualSetup()
  await fill(t.mill)
  await t.mill.queues.limit('sync', { concurrency: 5 }, { group: 'acme' })
  const [done, dead, held] = await claim(t.mill, 4)
  await done?.complete()
  await dead?.fail(new Error('never'))
  await held?.retry({ error: new RateLimited('5m') })
  await t.mill.queues.pause('sync', { group: 'bolt' })
  await t.mill.schedule('nightly', { every: '1d', kind: sync, input: 'acme' })
  t.clock.advance(20_000)
  await until(async () => (await t.mill.jobs.totals()).some(({ completed }) => completed > 0))
  const text = await metrics(t.mill).text()
  expect(new Set(text.match(/queue="[^"]*"/g))).toEqual(new Set(['queue="sync"']))
  expect(text).not.toMatch(/acme|bolt/)
})
