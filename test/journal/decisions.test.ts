// @module-tag slow
import { expect, test } from 'vitest'
import {
  defineJob,
  defineOutbox,
  GiveUp,
  InvalidOptionError,
  typed,
  UnknownScheduleError,
} from '../../src/index.ts'
import { createCleaner } from '../../src/worker/maintenance/cleaner.ts'
import { untilBlocked } from '../support/blocked.ts'
import { collect } from '../support/collect.ts'
import { executorOn } from '../support/executor.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })
const decision = { by: 'ada', why: 'a test' }

test('manual changes are recorded with who made them and why', async () => {
  await using t = await setup()
  const { mill } = t
  await mill.queues.pause('mail', decision)
  expect(await mill.queues.list()).toMatchObject([
    { queue: 'mail', paused: true, pausedBy: 'ada', pausedWhy: 'a test', defaults: null },
  ])
  await mill.queues.resume('mail')
  await mill.queues.set('mail', { priority: 'low', retry: { failures: 3 } }, decision)
  expect(await mill.queues.list()).toMatchObject([
    { pausedBy: null, pausedWhy: null, defaults: { priority: 'low', retry: { failures: 3 } } },
  ])
  await mill.schedule('nightly', { cron: '0 2 * * *', kind: visit, input: 'ada' })
  await mill.schedules.pause('nightly', decision)
  const { id } = await mill.schedules.runNow('nightly', decision)
  await mill.schedules.resume('nightly', decision)
  await mill.schedules.remove('nightly', decision)
  await using _lock = await mill.lock('import', { ttl: '1m' })
  await mill.locks.release('import', decision)
  const decisions = await collect(mill.decisions.list())
  expect(decisions.toReversed().map(({ what, name, by }) => [what, name, by])).toEqual([
    ['pause-queue', 'mail', 'ada'],
    ['resume-queue', 'mail', null],
    ['set-queue', 'mail', 'ada'],
    ['pause-schedule', 'nightly', 'ada'],
    ['run-schedule', 'nightly', 'ada'],
    ['resume-schedule', 'nightly', 'ada'],
    ['remove-schedule', 'nightly', 'ada'],
    ['release-lock', 'import', 'ada'],
  ])
  const runs = await collect(mill.decisions.list({ what: 'run-schedule', name: 'nightly' }))
  expect(runs).toMatchObject([{ jobId: id, why: 'a test' }])
  const { items, next } = await mill.decisions.list({ limit: 3 }).page()
  expect(items).toEqual(decisions.slice(0, 3))
  const rest = await collect(mill.decisions.list({ cursor: next ?? '' }))
  expect(rest).toEqual(decisions.slice(3))
})

test('a schedule with a dedup key records the job that it found', async () => {
  await using t = await setup()
  const { mill } = t
  const once = defineJob('once', { input: typed<string>(), dedup: (name) => name })
  const { id } = await mill.enqueue(once, 'ada', { delay: '1h' })
  await mill.schedule('nightly', { cron: '0 2 * * *', kind: once, input: 'ada' })
  await mill.schedules.runNow('nightly', decision)
  expect(await collect(mill.decisions.list())).toMatchObject([{ what: 'run-schedule', jobId: id }])
})

test('a skipped message is recorded', async () => {
  await using t = await setup()
  const { mill } = t
  const letters = defineOutbox('letters', {
    message: typed<string>(),
    key: () => 'k',
    onDead: 'halt',
  })
  const worker = mill.worker().deliver(letters, () => {
    throw new GiveUp('refused')
  })
  await worker.start()
  const { id } = await mill.send(letters, 'bad')
  await until(async () => (await mill.outboxes.halted()).length === 1)
  await mill.outboxes.skip(letters, 'k', decision)
  expect(await collect(mill.decisions.list())).toMatchObject([
    { what: 'skip-message', name: 'letters', jobId: id, by: 'ada', why: 'a test' },
  ])
})

test('a change without an effect is not recorded', async () => {
  await using t = await setup()
  const { mill } = t
  await mill.queues.resume('mail', decision)
  await mill.queues.pause('mail', decision)
  await mill.queues.pause('mail', { by: 'bob' })
  await mill.queues.set('mail', { priority: 'low' })
  await mill.queues.set('mail', { priority: 'low' })
  await mill.locks.release('import', decision)
  await expect(mill.schedules.pause('nightly', decision)).rejects.toThrow(UnknownScheduleError)
  expect((await collect(mill.decisions.list())).map(({ what }) => what)).toEqual([
    'set-queue',
    'pause-queue',
  ])
  expect(await mill.queues.list()).toMatchObject([{ pausedBy: 'ada' }])
})

test('of two clients that pause a queue at the same time, one has decided', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  await t.mill.queues.set('mail', { priority: 'low' })
  await t.sql.query('begin')
  await t.sql.query(`select from queues where queue = 'mail' for update`)
  const pauses = [
    t.mill.queues.pause('mail', { by: 'ada' }),
    other.mill.queues.pause('mail', { by: 'bob' }),
  ]
  const watch = await t.session()
  await untilBlocked(watch, 2)
  await t.sql.query('commit')
  await Promise.all(pauses)
  const decisions = await collect(t.mill.decisions.list({ what: 'pause-queue' }))
  expect(decisions).toHaveLength(1)
  expect(await t.mill.queues.list()).toMatchObject([{ pausedBy: decisions[0]?.by }])
})

test('pauses of the same millisecond are recorded once', async () => {
  await using t = await manualSetup()
  await using other = await manualSetup({ schema: t.schema })
  await t.mill.schedule('nightly', { cron: '0 2 * * *', kind: visit, input: 'ada' })
  await Promise.all(
    [t, other].flatMap(({ mill }) => [mill.queues.pause('mail'), mill.schedules.pause('nightly')]),
  )
  const decisions = await collect(t.mill.decisions.list())
  expect(decisions.map(({ what }) => what).toSorted()).toEqual(['pause-queue', 'pause-schedule'])
})

test('the pause of an earlier release, which records nothing, has no name', async () => {
  await using t = await setup()
  await t.mill.queues.pause('mail', decision)
  // What such a release sends to resume and to pause.
  await t.sql.query(`update queues set paused_at = null where queue = 'mail'`)
  await t.sql.query(`update queues set paused_at = now() where queue = 'mail'`)
  expect(await t.mill.queues.list()).toMatchObject([{ paused: true, pausedBy: null }])
})

test('decisions are deleted after 90 days, but not that of a queue that is still paused', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  await mill.queues.pause('held', decision)
  await mill.queues.pause('mail', decision)
  await mill.queues.resume('mail', decision)
  clock.advance(91 * 86_400_000)
  await mill.queues.pause('new', decision)
  await using executor = await executorOn(t, clock)
  const cleaner = createCleaner({
    clock,
    aheadMs: () => 0,
    lane: executor.lane('maintenance'),
    intervalMs: 1_000,
    onFailure: (error) => {
      throw error
    },
  })
  await cleaner.sweep()
  const left = await collect(mill.decisions.list())
  expect(left.map(({ name }) => name)).toEqual(['new', 'held'])
  expect(await mill.queues.list()).toMatchObject([{ pausedBy: 'ada' }, {}, { pausedBy: 'ada' }])
})

test('rejects options that do not exist', async () => {
  await using t = await setup()
  // @ts-expect-error -- JavaScript callers may pass any value
  await expect(t.mill.queues.pause('mail', { By: 'ada' })).rejects.toThrow(InvalidOptionError)
  // @ts-expect-error -- the same
  expect(() => t.mill.decisions.list({ what: 'pause' })).toThrow(InvalidOptionError)
  expect(() => t.mill.decisions.list({ name: 'mail\u0000' })).toThrow(InvalidOptionError)
})
