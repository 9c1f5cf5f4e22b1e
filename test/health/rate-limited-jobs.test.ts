import { defineHandlers, defineJob, defineOutbox, RateLimited, typed } from 'millrace'
import type { Duration } from 'millrace'
import { describe, expect, test } from 'vitest'
import { findingsText } from '../../src/cli/output/findings-text.ts'
import { boardOf } from '../dashboard/board.ts'
import { breakerWith, unavailable } from '../limits/provider.ts'
import { reportWorker } from './incidents.ts'
import { openScene, untilRules } from './scene.ts'

const SLOW = { tags: ['slow'] }
const sync = defineJob('sync', { input: typed<string>() })
const hooks = defineOutbox('hooks', { message: typed<string>(), onDead: 'halt', queue: 'hooks' })
const works = defineHandlers().handle(sync, () => undefined)
const times = (length: number, input: string): string[] => Array.from({ length }, () => input)

const limitFor = (delay: Duration) => (input: string) => {
  if (input === 'limited') throw new RateLimited(delay)
}
const limited = (delay: Duration) => defineHandlers().handle(sync, limitFor(delay))

describe('a job that is rate-limited for hours', () => {
  test('is a warning in the default queue, until the service recovers', async () => {
    await using t = await openScene()
    const { id } = await t.mill.enqueue(sync, 'limited')
    await t.mill.enqueue(sync, 'limited')
    await t.mill.drain(limited('25m'), { for: '115m' })
    expect(await t.mill.health.attention()).toEqual([])

    await t.mill.drain(limited('25m'), { for: '15m' })
    const findings = await t.mill.health.attention()
    expect(findings).toMatchObject([
      { rule: 'blocked-too-long', level: 'warning', kind: 'sync', job: id },
    ])
    expect(findingsText(findings)).toContain(
      `job ${id} of sync has been rate-limited for 2 h 10 min, in 6 runs. It is due again in 20 min. At least 1 more job waits like it. No job of this kind has completed in the last 2 h.`,
    )

    await t.mill.drain(works, { for: '20m' })
    expect(await t.mill.health.attention()).toEqual([])
  })

  test('is a warning for one outbox key, while the others are delivered', async () => {
    await using t = await openScene()
    const handlers = defineHandlers().deliver(hooks, limitFor('40m'))
    const { id } = await t.mill.send(hooks, 'limited', { key: 'ada@example.com' })
    await t.mill.send(hooks, 'later', { key: 'ada@example.com' })
    await t.mill.drain(handlers, { for: '130m' })
    await t.mill.send(hooks, 'fine', { key: 'bob@example.com' })
    await t.mill.drain(handlers, { for: '1m' })
    await untilRules(t, 'blocked-too-long')
    const findings = await t.mill.health.attention({ targets: { hooks: '1h' } })
    expect(findings).toMatchObject([{ level: 'warning', subject: 'hooks', job: id }])
    expect(findings[0]?.message).toContain('Later messages of its key wait for it.')
    expect(JSON.stringify(findings)).not.toContain('ada@')
  })

  test.for(['default', 'named'])(
    'is a warning in a group of the %s queue that completes other jobs',
    SLOW,
    async (queue) => {
      await using t = await openScene()
      const options = { queue, group: 'acme' }
      await t.mill.enqueue(sync, 'limited', options)
      await t.mill.enqueue(sync, 'fine', { ...options, delay: '100m' })
      await t.mill.drain(limited('25m'), { for: '130m' })
      await untilRules(t, 'blocked-too-long')
      expect(await t.mill.health.attention()).toMatchObject([{ subject: queue, group: 'acme' }])
      const { text } = await boardOf(t.mill, { payloads: 'never' }).get('api/overview')
      expect(text).toContain('of sync in a group has been rate-limited')
    },
  )

  test('is a warning after one long wait, until it is rescheduled', async () => {
    await using t = await openScene()
    const { id } = await t.mill.enqueue(sync, 'limited')
    await t.mill.drain(limited('2d'), { for: '3h' })
    expect(await t.mill.health.attention()).toMatchObject([{ rule: 'blocked-too-long', job: id }])
    expect(await t.mill.health.attention({ targets: { default: '1d' } })).toEqual([])
    await t.mill.jobs.reschedule(id, { delay: '7d' })
    expect(await t.mill.health.attention()).toEqual([])
  })

  test('is found if its journal covers only minutes', SLOW, async () => {
    await using t = await openScene()
    await t.mill.enqueue(sync, 'limited')
    t.mill.advance('3h')
    await t.mill.drain(limited('1s'))
    const addRuns = (first: number, last: number) =>
      t.sql.query(
        `with latest as (delete from journal returning *), moved as (update ready set run = $2)
         insert into journal (job_id, at, started_at, due_at, run, failures, outcome, note)
         select job_id, at - ago, at - ago, due_at - ago, n, 0, outcome, note
         from (select * from latest order by id desc limit 1) e, generate_series($1::int, $2::int) n,
           lateral (select ($2 - n) * interval '1 second' as ago) a
         order by n`,
        [first, last],
      )
    await addRuns(1, 1_500)
    expect(await t.mill.health.attention()).toEqual([])
    await addRuns(8_001, 9_000)
    expect(await t.mill.health.attention()).toMatchObject([
      { message: expect.stringMatching(/for about 2 h (29|30) min, in 1,000\+ runs/) },
    ])
  })

  test('is found behind thousands of new jobs that wait longer', SLOW, async () => {
    await using t = await openScene()
    const { id } = await t.mill.enqueue(sync, 'limited')
    await t.mill.drain(limited('5m'), { for: '131m' })
    await t.sql.query(
      `insert into journal (job_id, at, due_at, run, failures, outcome, note)
       select 'other-' || n, at, due_at + interval '1 day', 1, 0, outcome, note
       from (select * from journal order by id desc limit 1) e, generate_series(1, 6000) n`,
    )
    expect(await t.mill.health.attention()).toMatchObject([{ job: id }])
  })

  test('stays reported while it runs, unless that run takes much longer', SLOW, async () => {
    await using t = await openScene()
    await t.mill.enqueue(sync, 'limited')
    await t.mill.drain(limited('50m'), { for: '149m' })
    t.mill.advance('1m')
    await t.mill.claim({ kinds: [sync], lease: '1h' })
    await untilRules(t, 'blocked-too-long')
    t.mill.advance('5m')
    await untilRules(t)
  })

  test('gets a day if it has a carry', SLOW, async () => {
    await using t = await openScene()
    const pages = defineJob('pages', { carry: 0 })
    const handlers = defineHandlers().handle(pages, (_input, run) => {
      run.carry = run.number
      throw new RateLimited('100m')
    })
    await t.mill.enqueue(pages)
    await t.mill.drain(handlers, { for: '23h' })
    await untilRules(t)
    await t.mill.drain(handlers, { for: '90m' })
    await untilRules(t, 'blocked-too-long')
  })
})

test('a workflow that a breaker delays for hours in the default queue is provider-down', async () => {
  await using t = await openScene()
  const breaker = breakerWith({ threshold: 1, hold: '50m' })
  const handlers = defineHandlers().handle(sync, async (_input, run) => {
    await run.step('prepare', () => 1)
    await run.step('call', () => breaker(run, unavailable))
  })
  const { id } = await t.mill.enqueue(sync, 'a')
  await t.mill.drain(handlers, { for: '115m' })
  expect(await t.mill.health.attention()).toEqual([])
  await t.mill.drain(handlers, { for: '15m' })
  expect(await t.mill.health.attention()).toMatchObject([
    { rule: 'provider-down', subject: 'default', job: id, error: 'status 503' },
  ])
})

describe('no finding is caused by', () => {
  test('a job that pauses on purpose for days, with a short rate limit each time', async () => {
    await using t = await openScene()
    const handlers = defineHandlers().handle(sync, (_input, run) => {
      if (run.number % 4 !== 0) throw new RateLimited('20m')
      return run.pause({ for: '1d' })
    })
    await t.mill.enqueue(sync, 'a')
    for (const time of ['23h', '170m', '1d', '1h'] as const) {
      await t.mill.drain(handlers, { for: time })
      expect(await t.mill.health.attention()).toEqual([])
    }
  })

  test('a workflow that completes a step between its rate limits', async () => {
    await using t = await openScene()
    const handlers = defineHandlers().handle(sync, async (_input, run) => {
      for (let page = 1; page <= run.number; page += 1) await run.step(`page ${page}`, () => page)
      throw new RateLimited('50m')
    })
    await t.mill.enqueue(sync, 'a')
    await t.mill.drain(handlers, { for: '4h' })
    expect(await t.mill.health.attention()).toEqual([])
  })

  test('a short rate limit after a long delay or sleep', SLOW, async () => {
    await using t = await openScene()
    const handlers = defineHandlers().handle(sync, async (input, run) => {
      if (input === 'sleeps') await run.sleep('trial', '3d')
      throw new RateLimited('1m')
    })
    await t.mill.enqueue(sync, 'sleeps')
    await t.mill.enqueue(sync, 'delayed', { delay: '3d' })
    for (const time of ['2d', '1460m'] as const) {
      await t.mill.drain(handlers, { for: time })
      expect(await t.mill.health.attention()).toEqual([])
    }
  })

  test('a backlog under a rate, whose jobs are each rate-limited a few times', SLOW, async () => {
    await using t = await openScene()
    await reportWorker(t.sql, sync)
    await t.mill.queues.limit('default', { rate: { limit: 1, per: '10m' } })
    await t.mill.enqueueMany(sync, times(8, 'a'))
    const handlers = defineHandlers().handle(sync, (_input, run) => {
      if (run.number <= 4) throw new RateLimited('1m')
    })
    for (let hour = 0; hour < 6; hour += 1) {
      await t.mill.drain(handlers, { for: '1h' })
      expect(await t.mill.health.attention()).toEqual([])
    }
  })

  test('jobs that wait for their turn after the service has recovered', SLOW, async () => {
    await using t = await openScene()
    await reportWorker(t.sql, sync)
    await t.mill.enqueueMany(sync, times(5, 'limited'))
    await t.mill.drain(limited('50m'), { for: '149m' })
    await untilRules(t, 'blocked-too-long')
    await t.mill.queues.limit('default', { rate: { limit: 1, per: '1h' } })
    await t.mill.drain(works, { for: '6m' })
    await untilRules(t)
  })

  test('a rate-limited job whose queue is paused', SLOW, async () => {
    await using t = await openScene()
    await t.mill.enqueue(sync, 'limited')
    await t.mill.drain(limited('50m'), { for: '130m' })
    await t.mill.queues.pause('default')
    await untilRules(t)
  })

  test('the last hour of a long hold', SLOW, async () => {
    await using t = await openScene()
    await t.mill.enqueue(sync, 'limited', { queue: 'named' })
    await t.mill.drain(limited('1d'), { for: '3h' })
    await untilRules(t, 'pause-forgotten')
    t.mill.advance('1230m')
    await untilRules(t)
  })
})
