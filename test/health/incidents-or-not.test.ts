// @module-tag slow
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, RateLimited, typed } from 'millrace'
import type { HookInput } from 'millrace'
import { metrics } from 'millrace/metrics'
import { until } from '../support/until.ts'
import { expectAlerts } from './alerts.ts'
import { reportWorker } from './incidents.ts'
import type { Scene } from './incidents.ts'
import { openScene, untilRules } from './scene.ts'

// Incidents, each beside the healthy situation that looks most like it.

const times = <T>(length: number, value: T): T[] => Array.from({ length }, () => value)

async function expectPages({ mill }: Scene, ...names: readonly string[]): Promise<void> {
  expectAlerts([await metrics(mill).text()], names)
}

describe('rate limits', () => {
  const sync = defineJob('sync', {
    input: typed<string>(),
    queue: 'sync',
    group: (tenant) => tenant,
  })

  test.each(['7d', 0] as const)(
    'page for the tenant that completes nothing, with keep: %s',
    async (completed) => {
      await using t = await openScene()
      await reportWorker(t.sql, sync)
      await t.mill.enqueueMany(sync, ['blocked', ...times(20, 'slow')], { keep: { completed } })
      let calls = 0
      const handlers = defineHandlers().handle(sync, (tenant) => {
        if (tenant === 'slow') calls += 1
        if (tenant === 'blocked' || calls % 2 === 0) throw new RateLimited('14m')
      })
      await t.mill.drain(handlers, { for: '1h' })
      await untilRules(t)
      await t.mill.drain(handlers, { for: '90m' })
      expect(await t.mill.health.attention()).toMatchObject([
        { rule: 'always-rate-limited', group: 'blocked' },
      ])
      await expectPages(t, 'AlwaysRateLimited')

      await t.mill.drain(
        defineHandlers().handle(sync, () => undefined),
        { for: '5m' },
      )
      await untilRules(t)
    },
  )

  test('of a whole queue are found in the steps of its groups', async () => {
    await using t = await openScene()
    await t.mill.enqueueMany(sync, ['a', 'b', 'c'])
    const handlers = defineHandlers().handle(sync, (_tenant, run) =>
      run.step('call', () => Promise.reject(new RateLimited('20m', { scope: 'queue' }))),
    )
    await t.mill.drain(handlers, { for: '150m' })
    await untilRules(t, 'always-rate-limited')
  })

  test('of a daily quota are only a long hold', async () => {
    await using t = await openScene()
    await t.mill.enqueueMany(sync, times(10, 'a'))
    let calls = 0
    const handlers = defineHandlers().handle(sync, () => {
      calls += 1
      if (calls % 2 === 0) throw new RateLimited('1d')
    })
    await t.mill.drain(handlers, { for: '84h' })
    await untilRules(t, 'pause-forgotten')
  })
})

test('kinds without a worker page behind 100 000 other due jobs, and between them', async () => {
  await using t = await openScene(1)
  const now = new Date()
  const flood = (jobs: number, secondsAgo: number) =>
    t.sql.query(
      `insert into ready (job_id, queue, kind, priority, due_at, lease_ms, run, failures)
       select $2 || '-' || n, 'default', 'bulk', 5, $3::timestamptz - $2::int * interval '1 second', 60000, 0, 0 from generate_series(1, $1::int) n`,
      [jobs, secondsAgo, now],
    )
  await reportWorker(t.sql, defineJob('bulk'))
  await flood(100_010, 180)
  await t.mill.enqueue(defineJob('between'))
  await flood(6_000, 30)
  t.mill.advance('2m')
  await t.sql.query(`select enqueue('last', due_at => $1)`, [now])
  await until(async () => (await t.mill.jobs.totals()).length)

  const text = await metrics(t.mill).text()
  for (const kind of ['between', 'last']) expect(text).toContain(`kind="${kind}",state="due"} 1\n`)
  expectAlerts([text], ['NoWorker'])
  expect(await t.mill.health.attention()).toMatchObject([
    { rule: 'no-worker', message: expect.stringContaining('between and last') },
  ])
})

/** Adds counts of the kind `order`, one pair for each of the last minutes. */
async function addRuns({ sql }: Scene, minutes: readonly (readonly number[])[]): Promise<void> {
  await sql.query(
    `insert into rollups (at, queue, kind, enqueued, completed, failed)
     select now() - ($2 - n + 0.5) * interval '1 minute', 'default', 'order', 0, (x ->> 0)::int, (x ->> 1)::int
     from json_array_elements($1) with ordinality m (x, n)`,
    [JSON.stringify(minutes), minutes.length],
  )
}

test.for([
  ['ordinary failures after an outage', [...times(5, [0, 20]), ...times(6, [9, 1])], false],
  [
    'one failure long after a slow outage',
    [...times(30, [0, 2]), ...times(20, [1, 0]), [0, 1]],
    false,
  ],
  [
    'an outage that goes on with few runs',
    [...times(5, [0, 20]), [1, 0], ...times(6, [0, 1])],
    true,
  ],
  ['a second outage', [...times(5, [0, 20]), ...times(20, [9, 0]), [0, 12]], true],
  ['many failures after an outage', [...times(5, [0, 20]), ...times(30, [8, 2])], true],
  ['a steady tenth', times(55, [9, 1]), true],
] as const)('runs-fail judges %s', async ([, minutes, isReported]) => {
  await using t = await openScene()
  await addRuns(t, minutes)
  await untilRules(t, ...(isReported ? ['runs-fail'] : []))
})

test.for([
  ['most of which give up', 'declined', 20, true],
  ['whose hook fails', 'no refund', 400, true],
  ['that fail and are compensated', 'bug', 400, true],
  ['some of which give up', 'declined', 400, false],
] as const)('sagas %s page only if that is an incident', async ([, cause, completed, pages]) => {
  await using t = await openScene()
  const undo = defineJob('undo', { input: typed<HookInput>(), retry: { failures: 1 } })
  const order = defineJob('order', { whenDead: undo, retry: { failures: 1 } })
  await addRuns(t, [[completed, 0]])
  await t.mill.enqueueMany(order, times(50, undefined))
  await t.mill
    .worker()
    .handle(order, () => Promise.reject(cause === 'bug' ? new Error(cause) : new GiveUp(cause)))
    .handle(undo, () => (cause === 'no refund' ? Promise.reject(new Error(cause)) : undefined))
    .run({ until: 'idle' })
  t.mill.advance('10s')
  await until(async () => (await t.mill.jobs.totals()).some(({ dead }) => dead === 50))

  const findings = (await t.mill.health.attention()).filter(({ subject }) => subject === 'order')
  expect(findings).toMatchObject(pages ? [{ rule: 'runs-fail', level: 'error' }] : [])
  await expectPages(t, ...(pages ? ['RunsFail'] : []))
})

describe('a limited backlog pages', () => {
  const sync = defineJob('sync', { queue: 'sync' })
  const other = defineJob('other')

  async function fillSlot(t: Scene, kind: typeof sync | typeof other): Promise<void> {
    await reportWorker(t.sql, sync, 1)
    await t.mill.enqueueMany(sync, times(5, undefined))
    t.mill.advance('2h')
    await (await t.mill.claim({ kinds: [sync], limit: 1 }))[0]?.complete()
    await t.mill.enqueue(kind)
    await t.mill.claim({ kinds: [kind], limit: 1, lease: '1h' })
    await t.sql.query(`update leases set worker = 'sync'`)
    t.mill.advance('2s')
  }

  test.each([{ concurrency: 1 }, { rate: { limit: 2, per: '1s' } }] as const)(
    'once others have filled the slots for minutes: %j',
    async (limits) => {
      await using t = await openScene()
      await t.mill.queues.limit('sync', limits)
      await fillSlot(t, other)
      await untilRules(t)
      t.mill.advance('5m')
      await untilRules(t, 'waits-too-long')
      await expectPages(t, 'WaitsTooLong')
    },
  )

  test('if its workers are too small for its limit', async () => {
    await using t = await openScene()
    await t.mill.queues.limit('sync', { concurrency: 50 })
    await fillSlot(t, sync)
    await expectPages(t, 'WaitsTooLong')
    await untilRules(t, 'waits-too-long')
  })
})
