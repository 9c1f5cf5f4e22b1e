import { expect, test } from 'vitest'
import { defineHandlers, defineJob, InvalidOptionError } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { runHandler, testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { nextOf } from './fire/fired.ts'

const kind = defineJob('renew')
const BERLIN = 'Europe/Berlin'
const DAY = 86_400_000

const local = (time: Date | null, timeZone: string): string =>
  time?.toLocaleString('sv', { timeZone }).slice(0, 16) ?? 'none'

async function millAt(now: string) {
  return testMill({ now: new Date(now), database: await poolOfFile() })
}

async function nextTimes(mill: Mill, zone: string, count: number): Promise<readonly string[]> {
  return (await mill.schedules.next('s', count)).map((time) => local(time, zone))
}

test(
  'three replicas bill twelve months from 31 January, through an outage and a new zone',
  { tags: ['slow'] },
  async () => {
    await using first = await manualSetup()
    await using second = await manualSetup({ schema: first.schema })
    await using third = await manualSetup({ schema: first.schema })
    const replicas = [first, second, third]
    const startAt = new Date('2026-01-31T09:00+01:00')
    const billed: string[] = []

    async function boot(time: number, timezone: string): Promise<void> {
      const workers = await Promise.all(
        replicas.map(async ({ mill, clock }) => {
          clock.leap(time - clock.now())
          await mill.schedule('s', { kind, every: '1mo', startAt, timezone, maxJobs: 12 })
          const worker = mill.worker().handle(kind, (_input, run) => {
            billed.push(local(run.scheduledAt, timezone))
          })
          await worker.start()
          return worker
        }),
      )
      await until(async () => {
        const isFired = ((await nextOf(first.mill, 's')) ?? Infinity) > time
        const [schedule] = await first.mill.schedules.list()
        return isFired && schedule?.jobCount === billed.length
      })
      await Promise.all(workers.map((worker) => worker.stop()))
    }

    await boot(startAt.getTime() - 14 * DAY, BERLIN)
    for (let month = 1; month <= 14; month += 1) {
      const lastDayAtNoon = Date.UTC(2026, month, 0, 12)
      const zone = month <= 7 ? BERLIN : 'America/New_York'
      await boot(lastDayAtNoon + (month === 4 ? 9 * DAY : 0), zone)
      // In July, the zone changes between nine o'clock in Berlin and in New York.
      if (month >= 7) {
        await boot(lastDayAtNoon, 'America/New_York')
        await boot(lastDayAtNoon + DAY, 'America/New_York')
      }
    }
    const days = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
    expect(billed).toEqual(
      days.map((day, index) => `2026-${String(index + 1).padStart(2, '0')}-${day} 09:00`),
    )
    expect(await first.mill.schedules.list()).toMatchObject([{ ended: true, jobCount: 12 }])
  },
)

test.each([
  ['1mo', '2028-01-30T00:30+01:00', ['2028-01-30 00:30', '2028-02-29 00:30', '2028-03-30 00:30']],
  ['3mo', '2027-11-30T09:00+01:00', ['2027-11-30 09:00', '2028-02-29 09:00', '2028-05-30 09:00']],
  ['12mo', '2028-02-29T09:00+01:00', ['2028-02-29 09:00', '2029-02-28 09:00', '2030-02-28 09:00']],
  // The clocks skip 02:30 on 28 March 2027, and repeat it on 31 October.
  ['1mo', '2027-02-28T02:30+01:00', ['2027-02-28 02:30', '2027-03-28 03:00', '2027-04-28 02:30']],
  ['1mo', '2027-10-31T02:30+01:00', ['2027-10-31 02:30', '2027-11-30 02:30', '2027-12-31 02:30']],
  ['1mo', '2020-08-31T09:00+02:00', ['2027-01-31 09:00', '2027-02-28 09:00', '2027-03-31 09:00']],
] as const)('every %s from %s keeps the local day and time', async (every, start, times) => {
  await using mill = await millAt('2027-01-05T12:00Z')
  await mill.schedule('s', { kind, every, timezone: BERLIN, startAt: new Date(start), maxJobs: 3 })
  expect(await nextTimes(mill, BERLIN, 3)).toEqual(times)
  const fired: string[] = []
  const handlers = defineHandlers().handle(kind, (_input, run) => {
    fired.push(local(run.scheduledAt, BERLIN))
  })
  await mill.drain(handlers, { for: '1200d' })
  expect(fired).toEqual(times)
})

test('without a start, months count from the first registration, in UTC', async () => {
  await using mill = await millAt('2027-01-31T12:00Z')
  const record = await mill.schedule('s', { kind, every: '1mo' })
  expect(record).toMatchObject({ cron: '@every 1mo', everyMs: null, timezone: 'UTC' })
  mill.advance('3d')
  await mill.schedule('s', { kind, cron: '@every 1mo' })
  expect(await nextTimes(mill, 'UTC', 2)).toEqual(['2027-02-28 12:00', '2027-03-31 12:00'])
})

test('each month of an outage can get its job, and a pause keeps the day', async () => {
  await using mill = await millAt('2027-01-05T12:00Z')
  const options = { kind, startAt: new Date('2027-01-31T09:00Z'), catchUp: { all: 12 } }
  await mill.schedule('s', { ...options, every: '1mo' })
  mill.advance('100d')
  const days: number[] = []
  const handlers = defineHandlers().handle(kind, (_input, run) => {
    days.push(run.scheduledAt?.getUTCDate() ?? 0)
  })
  await mill.drain(handlers)
  expect(days.toSorted((a, b) => a - b)).toEqual([28, 31, 31])
  await mill.schedules.pause('s')
  mill.advance('30d')
  await mill.schedules.resume('s')
  expect(await nextTimes(mill, 'UTC', 1)).toEqual(['2027-05-31 09:00'])
})

test.each([
  ['1mo', '3mo', '2027-02-10', ['2027-02-28', '2027-05-31', '2027-08-31']],
  ['3mo', '1mo', '2027-02-10', ['2027-04-30', '2027-05-31', '2027-06-30']],
  ['1mo', '12mo', '2027-02-10', ['2027-02-28', '2028-02-29', '2029-02-28']],
  ['1mo', '3mo', '2027-01-10', ['2027-01-31', '2027-04-30', '2027-07-31']],
] as const)(
  'a change from %s to %s on %s applies after the next time',
  async (from, to, day, days) => {
    await using mill = await millAt('2027-01-05T12:00Z')
    const options = { kind, startAt: new Date('2027-01-31T09:00+01:00') }
    await mill.schedule('s', { ...options, every: from, timezone: BERLIN })
    const handlers = defineHandlers().handle(kind, () => undefined)
    await mill.drain(handlers, { for: Date.parse(day) - mill.now.getTime() })
    // The start is another local time in this zone.
    for (const every of [from, to, from, to])
      await mill.schedule('s', { ...options, every, timezone: 'Asia/Tokyo' })
    expect(await nextTimes(mill, 'Asia/Tokyo', 3)).toEqual(days.map((each) => `${each} 09:00`))
  },
)

test('a new number of months keeps a time that is due', async () => {
  await using mill = await millAt('2027-01-31T12:00Z')
  await mill.schedule('s', { kind, every: '1mo' })
  mill.advance('30d')
  await mill.schedule('s', { kind, every: '3mo' })
  const times: string[] = []
  const handlers = defineHandlers().handle(kind, (_input, run) => {
    times.push(local(run.scheduledAt, 'UTC'))
  })
  await mill.drain(handlers, { for: '100d' })
  expect(times).toEqual(['2027-02-28 12:00', '2027-05-31 12:00'])
})

const ON_THE_SIXTH = [
  { cron: '0 9 6 * *' },
  { every: '1mo', startAt: new Date('2026-06-06T09:00+02:00') },
] as const

test.each(
  ON_THE_SIXTH.flatMap((timing) => [
    // After nine in Berlin and before nine there, and the reverse.
    [timing, 'America/New_York', '22h'] as const,
    [timing, 'Asia/Tokyo', '18h'] as const,
  ]),
)('%j neither repeats nor skips a month when it moves to %s', async (timing, zone, after) => {
  await using mill = await millAt('2027-01-05T12:00Z')
  const months: number[] = []
  const handlers = defineHandlers().handle(kind, (_input, run) => {
    months.push((run.scheduledAt?.getUTCMonth() ?? Number.NaN) + 1)
  })
  await mill.schedule('s', { ...timing, kind, timezone: BERLIN })
  await mill.drain(handlers, { for: after })
  // In a rolling deploy, old and new processes take turns.
  for (const timezone of [zone, BERLIN, zone])
    await mill.schedule('s', { ...timing, kind, timezone })
  await mill.drain(handlers)
  await mill.schedules.pause('s')
  await mill.schedules.resume('s')
  await mill.drain(handlers, { for: '40d' })
  expect(months).toEqual([1, 2])
  expect(await nextTimes(mill, zone, 1)).toEqual(['2027-03-06 09:00'])
})

test('a pattern with all hours goes on without a gap in a new zone', async () => {
  await using mill = await millAt('2027-01-05T12:01Z')
  await mill.schedule('s', { kind, cron: '*/5 * * * *', timezone: BERLIN, overlap: 'allow' })
  await mill.schedule('s', {
    kind,
    cron: '*/5 * * * *',
    timezone: 'America/New_York',
    overlap: 'allow',
  })
  expect(await nextTimes(mill, 'UTC', 1)).toEqual(['2027-01-05 12:05'])
})

test('the scheduled time is the same in each run, and null for other jobs', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  const startAt = new Date(clock.now() - 1_234)
  const seen: unknown[] = []
  const retry = { backoff: { type: 'fixed', base: '1s' } } as const
  const handlers = defineHandlers().handle(kind, (_input, run) => {
    seen.push(run.scheduledAt)
    if (run.scheduledAt !== null && run.number === 1) throw new Error('declined')
  })
  await mill.schedule('s', { kind, every: '1mo', startAt, retry })
  await mill.worker().use(handlers).start()
  await until(() => (clock.advance(100), seen.length === 2))
  await mill.enqueue(kind)
  await until(() => seen.length === 3)
  await runHandler(handlers, kind, undefined, { scheduledAt: startAt })
  expect(seen).toEqual([startAt, startAt, null, startAt])
})

test.each([
  ['0mo', 'whole number of months'],
  ['1.5mo', 'whole number of months'],
  ['1201mo', 'whole number of months'],
  ['1M', 'ms s m h d w mo'],
  ['1 month', 'ms s m h d w mo'],
  ['1y', "A year is '12mo'"],
])('every: %j is rejected', async (every, advice) => {
  await using mill = await millAt('2027-01-05T12:00Z')
  // @ts-expect-error The type allows only some strings.
  const call = mill.schedule('s', { kind, every, timezone: BERLIN })
  await expect(call).rejects.toThrow(InvalidOptionError)
  await expect(call).rejects.toThrow(advice)
})
