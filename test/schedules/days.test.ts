import { expect, test } from 'vitest'
import { defineHandlers, defineJob, InvalidOptionError } from '../../src/index.ts'
import { readTiming } from '../../src/schedules/time/timing.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'

// In Berlin, the clocks skip 02:30 on 28 March 2027, and repeat it on 31 October.
const BERLIN = 'Europe/Berlin'
const HOUR = 3_600_000
const kind = defineJob('pay')
const zoned = (time: string, zone: string = BERLIN): Temporal.ZonedDateTime =>
  Temporal.ZonedDateTime.from(`2027-${time}[${zone}]`)
const local = (time: Date | null): string =>
  Temporal.Instant.fromEpochMilliseconds(Number(time))
    .toString({ timeZone: BERLIN, smallestUnit: 'minute' })
    .slice(5, 19)

async function setup(now: string) {
  const database = await poolOfFile()
  const mill = await testMill({ now: new Date(zoned(now).epochMilliseconds), database })
  const times: string[] = []
  const handlers = defineHandlers().handle(kind, (_input, run) => {
    times.push(local(run.scheduledAt))
  })
  return {
    mill,
    /** Works until this local time, and returns the times of all jobs so far. */
    async workUntil(time: string): Promise<readonly string[]> {
      await mill.drain(handlers, { for: zoned(time).epochMilliseconds - mill.now.getTime() })
      return times.toSorted()
    },
    [Symbol.asyncDispose]: () => mill.close(),
  }
}

test.each([
  ['2w', '03-19T00:00', ['03-19T00:00+01', '04-02T00:00+02', '04-16T00:00+02']],
  ['2w', '10-22T00:00', ['10-22T00:00+02', '11-05T00:00+01', '11-19T00:00+01']],
  ['1d', '03-27T02:30', ['03-27T02:30+01', '03-28T03:00+02', '03-29T02:30+02']],
  ['1d', '10-30T02:30', ['10-30T02:30+02', '10-31T02:30+02', '11-01T02:30+01']],
  ['3d', '10-31T02:30+01:00', ['10-31T02:30+01', '11-03T02:30+01', '11-06T02:30+01']],
  ['24h', '03-27T09:00', ['03-27T09:00+01', '03-28T10:00+02', '03-29T10:00+02']],
] as const)('every %s from %s in Berlin fires at %j', async (every, start, times) => {
  await using t = await setup('03-01T12:00')
  const boot = () => t.mill.schedule('s', { kind, every, startAt: zoned(start), maxJobs: 3 })
  await boot()
  expect((await t.mill.schedules.next('s')).map(local)).toEqual(times)
  await t.workUntil(`${times[0].slice(0, 5)}T12:00`)
  await boot()
  expect(await t.workUntil('12-31T00:00')).toEqual(times)
  expect(await boot()).toMatchObject({ ended: true, jobCount: 3 })
})

test('an outage over a clock change is caught up at local times, until the end', async () => {
  await using t = await setup('03-24T02:30')
  const [endAt, catchUp] = [zoned('03-30T02:30'), { all: 9 }]
  const record = await t.mill.schedule('s', { kind, every: '2d', timezone: BERLIN, endAt, catchUp })
  expect(record).toMatchObject({ cron: '@every 2d', everyMs: null, timezone: BERLIN })
  t.mill.advance('10d')
  const times = ['03-26T02:30+01', '03-28T03:00+02', '03-30T02:30+02']
  expect(await t.workUntil('05-01T00:00')).toEqual(times)
})

test.each([
  // In real time, the second job is an hour late in spring, and an hour early in autumn.
  ['03-19T00:00', '04-02T00:30', ['03-19T00:00+01', '04-02T00:00+02', '04-16T00:00+02']],
  ['10-22T00:00', '11-04T23:30', ['10-22T00:00+02', '11-04T23:00+01', '11-19T00:00+01']],
  ['10-22T00:00', '10-01T00:00', ['10-22T00:00+02', '11-05T00:00+01', '11-19T00:00+01']],
])('weeks from %s that get a zone on %s repeat and skip no job', async (start, change, times) => {
  await using t = await setup('03-01T12:00')
  const options = { kind, every: '2w', startAt: zoned(start).toInstant(), maxJobs: 3 } as const
  expect(await t.mill.schedule('s', options)).toMatchObject({ everyMs: 14 * 24 * HOUR })
  await t.workUntil(change)
  // In a rolling deploy, old and new processes take turns.
  for (const timezone of [BERLIN, undefined, BERLIN])
    await t.mill.schedule('s', { ...options, timezone })
  expect(await t.workUntil('12-31T00:00')).toEqual(times)
})

test.each([
  ['1w', '3d', ['03-28T03:00+02', '03-31T02:30+02']],
  ['1w', '1mo', ['03-28T03:00+02', '04-28T02:30+02']],
  ['1mo', '2w', ['04-21T02:30+02', '05-05T02:30+02']],
] as const)('a change from %s to %s applies after the next time', async (from, to, times) => {
  await using t = await setup('03-21T02:30')
  for (const every of [from, to]) await t.mill.schedule('s', { kind, every, timezone: BERLIN })
  expect((await t.mill.schedules.next('s', 2)).map(local)).toEqual(times)
})

const startAt = zoned('03-19T00:00')

test.each([
  [{ every: '14d', timezone: BERLIN }, '@every 2w'],
  [{ cron: '@every 2w', timezone: BERLIN }, '@every 2w'],
  [{ every: Temporal.Duration.from({ weeks: 1, days: 3 }), startAt }, '@every 10d'],
  [{ every: '1mo', startAt }, '@every 1mo'],
  [{ cron: '0 9 * * *', startAt }, '0 9 * * *'],
  [{ every: '1d', startAt, timezone: BERLIN }, '@every 1d'],
])('%j is %s in Berlin', (options, cron) => {
  expect(readTiming(options)).toMatchObject({ cron, timezone: BERLIN })
})

test('another name of the zone of the start is accepted', () => {
  const options = { every: '1d', startAt: zoned('03-19T00:00', 'Asia/Calcutta') }
  expect(readTiming({ ...options, timezone: 'asia/kolkata' })).toMatchObject({ type: 'calendar' })
})

test.each([
  { every: '2d' },
  { every: Temporal.Duration.from({ days: 2 }), startAt: startAt.toInstant() },
  { every: Temporal.Duration.from({ hours: 48 }), startAt },
  { every: 48 * HOUR, startAt },
])('%j counts real time', (options) => {
  expect(readTiming(options)).toEqual({ type: 'every', everyMs: 48 * HOUR })
})

test.each([
  [{ every: '48h', timezone: BERLIN }, "write the interval as '2d'"],
  [{ every: 48 * HOUR, timezone: BERLIN }, "write the interval as '2d'"],
  [{ every: '1.5d', timezone: BERLIN }, 'whole days'],
  [{ every: Temporal.Duration.from({ days: 1, hours: 12 }), startAt }, 'whole days'],
  [{ cron: '@every 1d12h', startAt }, 'whole days'],
  [{ every: Temporal.Duration.from({ months: 1 }), startAt }, "like '1mo'"],
  [{ every: '0d', timezone: BERLIN }, 'more than 0'],
  [{ every: '9999w', timezone: BERLIN }, 'at most'],
  [{ every: '2w', startAt, timezone: 'Asia/Tokyo' }, 'startAt.toInstant()'],
  [{ cron: '0 9 * * *', startAt, timezone: 'UTC' }, 'leave timezone out'],
])('%j is refused with its cure', (options, cure) => {
  expect(() => readTiming(options)).toThrow(InvalidOptionError)
  expect(() => readTiming(options)).toThrow(cure)
})

test('weeks that get a zone keep their day, although each boot passes a new start', async () => {
  await using t = await setup('01-08T09:00')
  const options = { kind, every: '2w', maxJobs: 3 } as const
  await t.mill.schedule('s', { ...options, startAt: t.mill.now })
  await t.workUntil('01-30T14:00')
  await t.mill.schedule('s', { ...options, startAt: t.mill.now, timezone: BERLIN })
  expect(await t.workUntil('03-01T00:00')).toEqual([
    '01-08T09:00+01',
    '01-22T09:00+01',
    '02-05T09:00+01',
  ])
})
