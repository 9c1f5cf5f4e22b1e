// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, UnknownScheduleError } from '../../src/index.ts'
import { manualReplicas } from '../limits/replicas.ts'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from './fire/fired.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND
const DAY = 1_440 * MINUTE
const sweep = defineJob('sweep')

test('a paused schedule does not fire; when resumed it continues at its usual times and does not catch up on missed ones', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  await mill.schedule('s', { every: '10m', kind: sweep, catchUp: { all: 1_000 } })
  await mill.schedule('beside', { every: '1d', kind: sweep })
  await startUnrelatedWorker(mill)
  await mill.schedules.pause('s')
  await mill.schedules.pause('s')
  expect(await mill.schedules.list()).toMatchObject([
    { name: 'beside', paused: false },
    { name: 's', paused: true, nextFireAt: null },
  ])
  clock.advance(30 * DAY + 4 * MINUTE)
  await until(async () => (await nextOf(mill, 'beside')) === NOON + 31 * DAY)
  expect(await mill.schedules.next('s', 2)).toEqual([
    new Date(NOON + 30 * DAY + 10 * MINUTE),
    new Date(NOON + 30 * DAY + 20 * MINUTE),
  ])
  await mill.schedules.resume('s')
  await mill.schedules.resume('s')
  expect(await nextOf(mill, 's')).toBe(NOON + 30 * DAY + 10 * MINUTE)
  clock.advance(6 * MINUTE)
  await until(async () => (await boundariesOf(mill, 's')).length === 1)
  expect(await boundariesOf(mill, 's')).toEqual([NOON + 30 * DAY + 10 * MINUTE])
})

test('registering a paused schedule again, even with another timing, does not resume it', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', { every: '10m', kind: sweep, overlap: 'allow' })
  await t.mill.schedules.pause('s')
  await t.mill.schedule('s', { every: '5m', kind: sweep, overlap: 'allow' })
  expect(await t.mill.schedules.list()).toMatchObject([{ paused: true, everyMs: 5 * MINUTE }])
})

test('a schedule resumed exactly at a fire time fires at the next one', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', { cron: '*/10 * * * *', kind: sweep, overlap: 'allow' })
  await t.mill.schedules.pause('s')
  t.clock.advance(20 * MINUTE)
  await t.mill.schedules.resume('s')
  expect(await nextOf(t.mill, 's')).toBe(NOON + 30 * MINUTE)
})

test('next returns the coming fire times', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', { cron: '30 2 * * *', timezone: 'Europe/Berlin', kind: sweep })
  expect(await t.mill.schedules.next('s', 2)).toEqual([
    new Date('2025-06-16T00:30Z'),
    new Date('2025-06-17T00:30Z'),
  ])
  expect(await t.mill.schedules.next('s')).toHaveLength(5)
  expect(await t.mill.schedules.next('s', 0)).toEqual([])
  expect(await t.mill.schedules.next('s', -1)).toEqual([])
  expect(await t.mill.schedules.next('s', 1_000)).toHaveLength(1_000)
  await expect(t.mill.schedules.next('s', 1_001)).rejects.toThrow('up to 1000')
  await expect(t.mill.schedules.next('s', 1.5)).rejects.toThrow('an integer')
})

test('runNow enqueues a job besides the regular fires, even if paused or twice in a millisecond', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  await mill.schedule('s', { every: '1s', kind: sweep, overlap: 'allow' })
  await mill.schedule('minutes', { cron: '* * * * *', kind: sweep, overlap: 'allow' })
  const { id, outcome } = await mill.schedules.runNow('s')
  expect(outcome).toBe('inserted')
  expect(await mill.jobs.get(id)).toMatchObject({
    kind: 'sweep',
    schedule: { name: 's', boundary: new Date(NOON + 1) },
  })
  expect(await mill.schedules.list()).toMatchObject([
    { name: 'minutes' },
    { lastJobId: id, lastFireAt: new Date(NOON + 1), nextFireAt: new Date(NOON + SECOND) },
  ])
  await mill.schedules.pause('minutes')
  await Promise.all([1, 2, 3].map(() => mill.schedules.runNow('minutes')))
  expect(await boundariesOf(mill, 'minutes')).toEqual([NOON + 1, NOON + 2, NOON + 3])
  await startUnrelatedWorker(mill)
  clock.advance(SECOND)
  await until(async () => (await boundariesOf(mill, 's')).length === 2)
  expect(await boundariesOf(mill, 's')).toEqual([NOON + 1, NOON + SECOND])
})

test('runNow enqueues even if the last job has not ended, and its job then counts as the last one', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  await mill.schedule('s', { every: '1m', kind: sweep, overlap: 'skip' })
  await mill.schedules.runNow('s')
  await mill.schedules.runNow('s')
  await startUnrelatedWorker(mill)
  clock.advance(MINUTE)
  await until(async () => (await nextOf(mill, 's')) === NOON + 2 * MINUTE)
  expect(await boundariesOf(mill, 's')).toEqual([NOON + 1, NOON + 2])
})

test('changing an unknown schedule is an error that says so', async () => {
  await using t = await setup()
  const { schedules } = t.mill
  for (const verb of ['next', 'pause', 'resume', 'runNow'] as const) {
    const rejected = schedules[verb]('nobody')
    await expect(rejected).rejects.toThrow(UnknownScheduleError)
    await expect(rejected).rejects.toMatchObject({ code: 'UNKNOWN_SCHEDULE', schedule: 'nobody' })
  }
  expect(await schedules.remove('nobody')).toBe(false)
})

test('a removed schedule does not fire again, and its jobs stay', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', { every: '1m', kind: sweep, overlap: 'allow' })
  await t.mill.schedule('beside', { every: '1m', kind: sweep, overlap: 'allow' })
  await t.mill.schedules.runNow('s')
  expect(await t.mill.schedules.remove('s')).toBe(true)
  await startUnrelatedWorker(t.mill)
  t.clock.advance(MINUTE)
  await until(async () => (await boundariesOf(t.mill, 'beside')).length === 1)
  expect(await boundariesOf(t.mill, 's')).toEqual([NOON + 1])
})

test('prune removes the schedules of its prefix that are not listed, and needs a prefix', async () => {
  await using t = await setup()
  const { schedules } = t.mill
  const names = ['a/old', 'a/new', 'b/old', 'B%_\\"{},']
  for (const name of names)
    await t.mill.schedule(name, { every: '1h', kind: sweep, overlap: 'allow' })
  expect(await schedules.prune(['a/new'], { prefix: 'a/', dryRun: true })).toEqual(['a/old'])
  expect(await schedules.list()).toHaveLength(4)
  expect(await schedules.prune(['a/new'], { prefix: 'a/' })).toEqual(['a/old'])
  const odd = 'B%_\\"{},'
  expect(await schedules.prune(new Set([odd]), { prefix: 'B%_' })).toEqual([])
  expect(await schedules.prune([], { prefix: 'B%_' })).toEqual([odd])
  await expect(schedules.prune('a/new', { prefix: 'a' })).rejects.toThrow('an array of all names')
  for (const options of [undefined, {}, { prefix: undefined }, { dryRun: true }]) {
    // @ts-expect-error: no prefix
    await expect(schedules.prune([], options)).rejects.toThrow(/missing.*{ prefix: 'shop\/' }/)
  }
  expect(await schedules.list()).toMatchObject([{ name: 'a/new' }, { name: 'b/old' }])
  // @ts-expect-error: no such option
  await expect(schedules.prune([], { prefx: 'a' })).rejects.toThrow('Did you mean prefix?')
})

// These tests mostly wait, so they run in parallel.
test.each([
  ['listen', 'listen'],
  ['poll', 'poll'],
  ['listen', 'poll'],
] as const)(
  'every worker notices a new schedule, a pause, a change and a removal within a second (%s, changed by a client with %s)',
  async (wake, others) => {
    await using t = await manualReplicas({ wake })
    const other = await t.join({ wake: others })
    await startUnrelatedWorker(t.mill)
    const fired = async (): Promise<number> => (await boundariesOf(t.mill, 's')).length
    async function expectFire(): Promise<void> {
      const before = await fired()
      await t.pass(SECOND, 250)
      await until(async () => (await fired()) > before)
    }
    async function expectNoFire(): Promise<void> {
      const before = await fired()
      await t.pass(2 * SECOND, 500)
      expect(await fired()).toBe(before)
    }
    if (wake === 'listen') await t.listening(1)
    await other.schedule('s', { every: '1d', kind: sweep })
    await t.idle()
    await other.schedule('s', { every: '100ms', kind: sweep, overlap: 'allow' })
    await expectFire()
    await other.schedules.pause('s')
    // From then on: a fire that was in flight has finished when pause() resolves.
    await expectNoFire()
    await other.schedules.resume('s')
    await expectFire()
    await other.schedules.remove('s')
    await expectNoFire()
  },
)
