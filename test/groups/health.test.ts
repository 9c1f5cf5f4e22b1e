// @module-tag slow
import { describe, expect, test } from 'vitest'
import { defineJob, RateLimited } from '../../src/index.ts'
import type { QueueLimits } from '../../src/index.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'

const sync = defineJob('sync', { queue: 'sync' })
const MINUTE = 60_000

/** The report of a live worker. It takes no jobs, so the test decides what runs. */
async function reportWorker({ sql, clock }: ManualSetup, concurrency = 10): Promise<void> {
  await sql.query(
    `insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
     values ('w', $1, $1, $2, 0, '{"sync": null}', '{"sync": null}')
     on conflict (worker) do update set seen_at = excluded.seen_at`,
    [new Date(clock.now()), concurrency],
  )
}

/** Three jobs of one group, of which one is running. */
async function oneRunning(t: ManualSetup, limits: QueueLimits) {
  await t.mill.queues.limit('sync', limits)
  const enqueue = () => t.mill.enqueue(sync, undefined, { group: 'acme' })
  const [, second, third] = [await enqueue(), await enqueue(), await enqueue()]
  const [handle] = await t.mill.claim({ kinds: [sync], queues: ['sync'], limit: 1, lease: '1h' })
  if (handle === undefined) throw new Error('no job was claimed')
  await reportWorker(t)
  return { handle, second: second.id, third: third.id }
}

const hourly = { limit: 1, per: '1h', burst: 1 } as const
const inAnHour = new Date(NOON + 60 * MINUTE)

describe('explain', () => {
  test.each<readonly [QueueLimits, object, string]>([
    [
      { concurrency: 1 },
      { code: 'queue-at-cap', running: 1, cap: 1, limit: { type: 'concurrency' } },
      'its queue is at its limit: 1 of 1 are running',
    ],
    [
      { concurrency: 2, perGroup: { concurrency: 1 } },
      { code: 'queue-at-cap', running: 1, cap: 1, limit: { type: 'concurrency', group: 'acme' } },
      'group "acme" is at its limit: 1 of 1 are running',
    ],
    [
      { rate: hourly },
      { code: 'not-due', because: 'paused', dueAt: inAnHour, limit: { type: 'rate' } },
      'its queue is at its rate limit',
    ],
    [
      { perGroup: { rate: hourly } },
      {
        code: 'not-due',
        because: 'paused',
        dueAt: inAnHour,
        limit: { type: 'rate', group: 'acme' },
      },
      'group "acme" is at its rate limit',
    ],
  ])('names the limit that is reached: %j', async (limits, reason, text) => {
    await using t = await manualSetup()
    const { second, third } = await oneRunning(t, limits)
    const { reasons, summary } = await t.mill.jobs.explain(second)
    expect(reasons).toEqual([reason])
    expect(summary).toContain(text)
    expect((await t.mill.jobs.explain(third)).reasons).toEqual([
      reason,
      { code: 'behind', ahead: { value: 1, exact: true } },
    ])
    expect(await t.mill.jobs.get(second)).toMatchObject({ state: 'pending', waiting: 'due' })
  })

  test('a job of another group is not behind a full group', async () => {
    await using t = await manualSetup()
    await oneRunning(t, { perGroup: { concurrency: 1 } })
    for (const group of ['bolt', undefined]) {
      const { id } = await t.mill.enqueue(sync, undefined, { group })
      expect((await t.mill.jobs.explain(id)).reasons).toEqual([])
    }
  })

  test.each([
    ['group', { type: 'hold', group: 'acme' }],
    ['queue', { type: 'hold' }],
  ] as const)('names a hold of the %s, also for the job that set it', async (scope, limit) => {
    await using t = await manualSetup()
    const { handle, second } = await oneRunning(t, {})
    await handle.retry({ error: new RateLimited('1h', { scope }) })
    for (const id of [second, handle.id]) {
      const { reasons, summary } = await t.mill.jobs.explain(id)
      expect(reasons).toEqual([{ code: 'not-due', because: 'paused', dueAt: inAnHour, limit }])
      expect(summary).toContain('is on hold until')
    }
  })

  test('tells the pause of a group from that of its queue', async () => {
    await using t = await manualSetup()
    const { second } = await oneRunning(t, {})
    await t.mill.queues.pause('sync', { group: 'acme' })
    const paused = { code: 'queue-paused', queue: 'sync', since: new Date(NOON) }
    expect(await t.mill.jobs.explain(second)).toMatchObject({
      summary: expect.stringContaining('group "acme" of queue "sync" has been paused'),
    })
    await t.mill.queues.pause('sync')
    expect((await t.mill.jobs.explain(second)).reasons).toEqual([
      paused,
      { ...paused, group: 'acme' },
    ])
  })
})

async function findingsAfter(t: ManualSetup, minutes: number) {
  t.clock.leap(minutes * MINUTE)
  await reportWorker(t)
  return t.mill.health.attention()
}

describe('attention', () => {
  test.each<QueueLimits>([
    { concurrency: 1 },
    { perGroup: { concurrency: 1 } },
    { rate: hourly },
    { perGroup: { rate: hourly } },
  ])('a backlog behind %j has no finding, unless the queue has a target', async (limits) => {
    await using t = await manualSetup()
    await oneRunning(t, limits)
    expect(await findingsAfter(t, 10)).toEqual([])
    expect(await t.mill.queues.list()).toMatchObject([{ limits: { isWaiting: true, running: 1 } }])
    expect(await t.mill.health.attention({ targets: { sync: '1m' } })).toMatchObject([
      { code: 'waits-too-long', level: 'warning', cure: expect.stringContaining('jobs explain') },
    ])
  })

  test('a slot that is free for a moment after a run is no finding', async () => {
    await using t = await manualSetup()
    const { handle } = await oneRunning(t, { concurrency: 1 })
    t.clock.leap(10 * MINUTE)
    await handle.complete()
    const [next] = await t.mill.claim({ kinds: [sync], queues: ['sync'], limit: 1 })
    await next?.complete()
    expect(await findingsAfter(t, 0)).toEqual([])
    expect(await findingsAfter(t, 2)).toMatchObject([{ code: 'waits-too-long', level: 'error' }])
  })

  test('a limited queue without a worker is reported', async () => {
    await using t = await manualSetup()
    const { handle, second } = await oneRunning(t, { rate: hourly })
    await handle.complete()
    t.clock.leap(10 * MINUTE)
    expect((await t.mill.jobs.explain(second)).reasons[0]).toMatchObject({ code: 'no-worker' })
    t.clock.leap(10 * MINUTE)
    await t.sql.query('delete from rollups')
    expect(await t.mill.health.attention()).toMatchObject([{ code: 'no-worker', subject: 'sync' }])
  })

  test('a paused group is reported after an hour, and its jobs do not wait too long', async () => {
    await using t = await manualSetup()
    await t.mill.enqueue(sync, undefined, { group: 'a b' })
    await t.mill.queues.pause('sync', { group: 'a b' })
    await t.mill.queues.pause('sync', { group: 'without jobs' })
    expect(await findingsAfter(t, 59)).toEqual([])
    expect(await findingsAfter(t, 2)).toMatchObject([
      {
        code: 'pause-forgotten',
        subject: 'sync',
        message: expect.stringContaining('group "a b" has been paused'),
        cure: expect.stringMatching(/queues resume sync --group.'a b'/),
      },
    ])
  })

  test.each(['group', 'queue'] as const)(
    'a hold of a %s is reported while it ends in more than an hour',
    async (scope) => {
      await using t = await manualSetup()
      const { handle } = await oneRunning(t, {})
      await handle.retry({ error: new RateLimited('2h', { scope }) })
      expect(await findingsAfter(t, 10)).toMatchObject([
        { code: 'pause-forgotten', message: expect.stringContaining('on hold for another') },
      ])
      expect(await findingsAfter(t, 60)).toEqual([])
    },
  )
})

test('the doctor reports a queue with more groups than supported', async () => {
  await using t = await manualSetup()
  const add = (from: number, to: number) =>
    t.sql.query(
      `select count(enqueue_in_group(n::text, 'sync', queue => 'sync', due_at => now() + interval '1 day'))
       from generate_series($1::int, $2::int) n`,
      [from, to],
    )
  const crowded = async () =>
    (await t.mill.health.diagnose()).findings.filter(({ code }) => code === 'many-groups')
  await add(1, 20_000)
  expect(await crowded()).toEqual([])
  await add(0, 0)
  expect(await crowded()).toMatchObject([{ subject: 'sync', level: 'warning' }])
})
