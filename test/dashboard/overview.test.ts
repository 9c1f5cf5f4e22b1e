import { expect, test } from 'vitest'
import type { OverviewResponse } from '../../src/dashboard/api-types/overview.ts'
import { queuesOf, statusOf } from '../../src/dashboard/web/pages/overview/queue-status.ts'
import { defineJob, GiveUp } from '../../src/index.ts'
import type { Duration, Mill } from '../../src/index.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { insertCounts } from '../support/minute-counts.ts'
import type { MinuteCounts } from '../support/minute-counts.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

const MINUTE_MS = 60_000

async function overviewOf(mill: Mill, targets = {}): Promise<OverviewResponse> {
  return JSON.parse((await boardOf(mill, { targets }).get('api/overview')).text)
}

const steady = (jobs: number, ago: MinuteCounts['ago']): MinuteCounts => ({
  kind: 'order',
  ago,
  enqueued: jobs,
  completed: jobs,
})

const NORMAL = steady(30, [59, 6])

test.each<[string, readonly MinuteCounts[], object | null]>([
  ['a stopped producer', [NORMAL], { now: 0, earlier: 30, isUnusual: true }],
  ['a runaway loop', [NORMAL, steady(900, [5, 0])], { now: 900, earlier: 30, isUnusual: true }],
  [
    'a loop that began 25 minutes ago',
    [steady(30, [59, 26]), steady(900, [25, 0])],
    { now: 900, earlier: 30, isUnusual: true },
  ],
  ['a small change', [NORMAL, steady(40, [5, 0])], { now: 40, earlier: 30, isUnusual: false }],
  [
    'an earlier burst',
    [steady(30, [59, 0]), steady(9_000, [50, 50])],
    { now: 30, earlier: 30, isUnusual: false },
  ],
  [
    'a pause between periodic bursts',
    [55, 40, 25, 10].map((ago) => steady(500, [ago, ago])),
    { now: 0, earlier: 0, isUnusual: false },
  ],
  ['a new application', [steady(30, [2, 0])], { now: null, earlier: null, isUnusual: false }],
  [
    'an application that started in mid-minute',
    [steady(3, [7, 7]), steady(30, [6, 0])],
    { now: 30, earlier: 30, isUnusual: false },
  ],
  ['jobs from SQL', [{ kind: 'order', ago: [59, 0], completed: 30 }], null],
  ['a producer that moved to SQL', [NORMAL, { kind: 'order', ago: [5, 0], completed: 30 }], null],
])('the arrivals of %s are shown beside their earlier value', async (_title, counts, arrivals) => {
  await using t = await manualSetup()
  await insertCounts(t.sql, NOON, counts)
  expect((await overviewOf(t.mill)).queues).toMatchObject([{ queue: 'order', arrivals }])
})

test('a slow kind is named, although the other kinds of its queue hide it', async () => {
  await using t = await manualSetup()
  await insertCounts(t.sql, NOON, [
    { kind: 'busy', queue: 'shop', ago: [59, 0], enqueued: 2_000, completed: 2_000 },
    { ...NORMAL, queue: 'shop' },
    { kind: 'order', queue: 'shop', ago: [5, 0], enqueued: 30, completed: 1, runMs: 52_000 },
  ])
  expect((await overviewOf(t.mill)).queues).toMatchObject([
    {
      runMs: { isUnusual: false },
      unusualKinds: [{ kind: 'order', runMs: { now: 52_000, earlier: 200, isUnusual: true } }],
    },
  ])
})

test('only the last hour has a chart of run times', async () => {
  await using t = await manualSetup()
  await insertCounts(t.sql, NOON, [steady(1, [0, 0])])
  const hour = await t.mill.jobs.timeSeries()
  expect(hour.steps.map(({ runMs }) => runMs?.p50).slice(-2)).toEqual([undefined, 5])
  expect((await t.mill.jobs.timeSeries({ last: '6h' })).steps.at(-1)).not.toHaveProperty('runMs')
})

/** Two of three jobs wait for a rate, and have been due for ten minutes. */
async function waitBehindRate(t: ManualSetup, per: Duration = '1h'): Promise<void> {
  const newsletter = defineJob('newsletter', { queue: 'mail', limits: { rate: { limit: 1, per } } })
  await t.mill.enqueueMany(newsletter, [undefined, undefined, undefined])
  await t.mill
    .worker()
    .handle(newsletter, () => undefined)
    .start()
  await until(async () => (await t.mill.jobs.count({ state: 'completed' })).value === 1)
  await t.sql.query(`update ready set due_at = due_at - interval '10 minutes'`)
}

test('a long wait behind a limit is named without a finding, with the time to drain', async () => {
  await using t = await manualSetup()
  await waitBehindRate(t)
  const overview = await overviewOf(t.mill)
  expect(overview.attention).toEqual([])
  expect(overview.queues?.[0]?.drainTime).toEqual({
    ms: expect.closeTo(120 * MINUTE_MS, -4),
    exact: true,
  })
  expect(queuesOf(overview).map(statusOf)).toMatchObject([{ label: 'At its limit' }])
  expect(overview.notes).toMatchObject([{ state: 'limit', queue: 'mail' }])
})

test('the time to drain follows the throughput if the workers are slower than the limit', async () => {
  await using t = await manualSetup()
  await waitBehindRate(t, '1s')
  await insertCounts(t.sql, NOON, [{ ...steady(1, [0, 0]), kind: 'newsletter', queue: 'mail' }])
  expect((await overviewOf(t.mill)).queues?.[0]?.drainTime?.ms).toBe(2 * MINUTE_MS)
})

test('a queue that completes jobs and has a finding has the status of that finding', async () => {
  await using t = await manualSetup()
  await waitBehindRate(t)
  await insertCounts(t.sql, NOON, [{ ...steady(1, [0, 0]), kind: 'newsletter', queue: 'mail' }])
  const overview = await overviewOf(t.mill, { mail: '1m' })
  expect(overview.attention).toMatchObject([{ rule: 'waits-too-long', level: 'warning' }])
  expect(queuesOf(overview).map(statusOf)).toMatchObject([
    { label: 'Waits too long', tone: 'retrying' },
  ])
  expect(overview.notes).toEqual([])
})

test('the overview says when the last worker stopped, and when the newest dead job died', async () => {
  await using t = await manualSetup()
  const bad = defineJob('bad')
  await t.mill.enqueue(bad)
  const worker = t.mill.worker().handle(bad, () => Promise.reject(new GiveUp('bad input')))
  await worker.start()
  await until(async () => (await t.mill.jobs.count({ state: 'dead' })).value === 1)
  await worker.stop()
  t.clock.advance(120 * MINUTE_MS)
  const at = new Date(NOON).toISOString()
  const overview = await overviewOf(t.mill)
  expect(overview).toMatchObject({ lastWorker: { seenAt: at, isStopped: true }, lastDeadAt: at })
  expect(queuesOf(overview).map(statusOf)).toMatchObject([{ label: 'Jobs died' }])
})
