import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, InvalidOptionError } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'

const HOUR = 3_600_000
const kind = defineJob('sweep')
const at = (hours: number): Date => new Date(NOON + hours * HOUR)

async function setup() {
  const mill = await testMill({ now: at(0), database: await poolOfFile() })
  const hours: number[] = []
  const handlers = defineHandlers().handle(kind, (_input, run) => {
    hours.push((Number(run.scheduledAt) - NOON) / HOUR)
  })
  return {
    mill,
    /** Works for this long, and returns the times of all jobs so far, in hours after noon. */
    async work(duration: `${number}h` = '24h') {
      await mill.drain(handlers, { for: duration })
      return hours.toSorted((a, b) => a - b)
    },
    [Symbol.asyncDispose]: () => mill.close(),
  }
}

describe.each([
  ['an interval', { kind, every: '1h' }],
  ['a pattern', { kind, cron: '0 * * * *' }],
  ['a dedup key', { kind, every: '1h', dedup: { key: 'key', scope: 'live' } }],
] as const)('a schedule with %s', (title, hourly) => {
  describe.each([
    ['endAt', (last: number) => ({ endAt: at(last) })],
    ['maxJobs', (last: number) => ({ maxJobs: last })],
  ])('and %s', (option, until) => {
    const basic = slowUnless(title === 'an interval')

    test(
      'fires its last time, stays listed, and is not restarted by a registration',
      slowUnless(title === 'an interval' || option === 'maxJobs'),
      async () => {
        await using t = await setup()
        const register = () => t.mill.schedule('s', { ...hourly, ...until(3), overlap: 'allow' })
        expect(await register()).toMatchObject({ ...until(3), ended: false, jobCount: 0 })
        expect(await t.mill.schedules.next('s')).toEqual([1, 2, 3].map(at))
        await t.work('1.5h')
        await register()
        expect(await t.mill.schedules.next('s')).toEqual([2, 3].map(at))
        expect(await t.work()).toEqual([1, 2, 3])

        const ended = { ended: true, nextFireAt: null, jobCount: 3, lastFireAt: at(3) }
        expect(await register()).toMatchObject(ended)
        await t.mill.schedule('s', {
          ...hourly,
          ...until(3),
          startAt: t.mill.now,
          priority: 1,
          overlap: 'allow',
        })
        await t.mill.schedules.pause('s')
        expect(await t.mill.schedules.next('s')).toEqual([])
        await t.mill.schedules.resume('s')
        expect(await t.work()).toEqual([1, 2, 3])
        expect(await t.mill.schedules.overview(['s'])).toMatchObject([{ ...ended, next: [] }])
        expect(await t.mill.health.attention()).toEqual([])
      },
    )

    test('ends earlier or continues at its old times if the end moves', basic, async () => {
      await using t = await setup()
      await t.mill.schedule('s', { ...hourly, ...until(9), overlap: 'allow' })
      await t.work('2.5h')
      expect(
        await t.mill.schedule('s', { ...hourly, ...until(1), overlap: 'allow' }),
      ).toMatchObject({ ended: true })
      expect(await t.work('2h')).toEqual([1, 2])
      await t.mill.schedule('s', { ...hourly, ...until(6), overlap: 'allow' })
      expect((await t.work()).slice(0, 4)).toEqual([1, 2, 5, 6])
    })

    test('can be run manually, which neither counts nor restarts it', basic, async () => {
      await using t = await setup()
      await t.mill.schedule('s', { ...hourly, ...until(2), overlap: 'allow' })
      await t.work('0.5h')
      await t.mill.schedules.runNow('s')
      await t.work('3h')
      await t.mill.schedules.runNow('s')
      expect(await t.work()).toEqual([0.5, 1, 2, 3.5])
      expect(await t.mill.schedules.list()).toMatchObject([{ ended: true, jobCount: 2 }])
    })
  })
})

test.each([
  [{ endAt: at(3), catchUp: 'last' }, [3]],
  [{ endAt: at(3), catchUp: 'skip' }, []],
  [{ endAt: at(3.5), catchUp: { all: 2 } }, [2, 3]],
  [{ maxJobs: 3, catchUp: { all: 24 } }, [1, 2, 3]],
  [{ maxJobs: 3, catchUp: 'last' }, [10, 11, 12]],
  [{ maxJobs: 3, catchUp: 'skip' }, [11, 12, 13]],
] as const)('after an outage of ten hours, %j fires at %j', async (options, times) => {
  await using t = await setup()
  await t.mill.schedule('s', { kind, every: '1h', overlap: 'allow', ...options })
  t.mill.advance('10.5h')
  expect(await t.work()).toEqual(times)
  expect(await t.mill.schedules.list()).toMatchObject([{ ended: true, jobCount: times.length }])
})

test.each([
  ['skipped for an overlap', { overlap: 'skip' }],
  ['merged into a waiting job', { overlap: 'allow', dedup: 'key' }],
  ['dropped as a duplicate', { dedup: { key: 'key', scope: 'live' } }],
] as const)('a time that is %s does not count', async (_title, options) => {
  await using t = await setup()
  await t.mill.queues.pause('default')
  await t.mill.schedule('s', { kind, every: '1h', maxJobs: 2, ...options })
  await t.work('5.5h')
  expect(await t.mill.schedules.list()).toMatchObject([{ ended: false, jobCount: 1 }])
  await t.mill.queues.resume('default')
  expect(await t.work()).toEqual([1, 6])
})

test('the jobs before a limit was set count, and removing the limit continues', async () => {
  await using t = await setup()
  await t.mill.schedule('s', { kind, every: '1h', overlap: 'allow' })
  await t.work('2.5h')
  await t.mill.schedule('s', { kind, every: '1h', maxJobs: 3, overlap: 'allow' })
  expect(await t.work('3h')).toEqual([1, 2, 3])
  await t.mill.schedule('s', { kind, every: '1h', overlap: 'allow' })
  expect(await t.work('1h')).toEqual([1, 2, 3, 6])
})

test('neither a start after the end nor a new zone disturbs a schedule that has ended', async () => {
  await using t = await setup()
  const options = { kind, cron: '0 18 * * *', endAt: at(29) }
  await t.mill.schedule('s', options)
  expect(await t.work('10h')).toEqual([6])
  await t.mill.schedule('s', { ...options, startAt: at(36), timezone: 'Asia/Tokyo' })
  expect(await t.work()).toEqual([6])
})

test.each([
  ['the same count', { maxJobs: 2 }, { maxJobs: 2 }],
  ['a later end', { endAt: at(2) }, { endAt: at(7.5) }],
])(
  'a future start of an ended schedule throws until it is removed: %s',
  async (_title, first, second) => {
    await using t = await setup()
    const hourly = { kind, every: '1h', overlap: 'allow' } as const
    await t.mill.schedule('s', { ...hourly, ...first, startAt: at(1) })
    await t.work('5h')
    const before = await t.mill.schedules.list()
    const restart = () =>
      t.mill.schedule('s', { ...hourly, ...second, startAt: at(6.5), queue: 'other' })
    await expect(restart()).rejects.toThrow(InvalidOptionError)
    await expect(restart()).rejects.toThrow(/startAt.*has ended.*schedules\.remove\("s"\)/)
    expect(await t.mill.schedules.list()).toEqual(before)
    await t.mill.schedules.remove('s')
    await restart()
    expect(await t.work()).toEqual([1, 2, 6.5, 7.5])
  },
)

test('a boot may register an ended schedule with its start, now, or a start after its end', async () => {
  await using t = await setup()
  const options = { kind, every: '1h', overlap: 'allow', maxJobs: 2 } as const
  await t.mill.schedule('s', { ...options, startAt: at(1) })
  await t.work('5h')
  // The clock of the application may be ahead.
  for (const startAt of [at(1), at(5), at(5.01), undefined])
    await t.mill.schedule('s', { ...options, startAt })
  await t.mill.schedule('s', { ...options, startAt: at(12), endAt: at(3) })
  expect(await t.work()).toEqual([1, 2])
})

test('a boot may compute a future start between the last time and the same end', async () => {
  await using t = await setup()
  const options = { kind, every: '1d', endAt: at(20) } as const
  await t.mill.schedule('s', { ...options, startAt: at(1) })
  await t.work('5h')
  await t.mill.schedule('s', { ...options, startAt: at(6) })
  expect(await t.work()).toEqual([1])
})

test('a schedule that has ended without a job takes a new start', async () => {
  await using t = await setup()
  await t.mill.schedule('s', { kind, every: '1d', endAt: at(-1) })
  await t.mill.schedule('s', { kind, every: '1d', startAt: at(3), maxJobs: 1 })
  expect(await t.work()).toEqual([3])
})

test('the earlier of the two ends applies', async () => {
  await using t = await setup()
  await t.mill.schedule('count', { kind, every: '1h', maxJobs: 1, endAt: at(5) })
  await t.mill.schedule('date', { kind, every: '2h', maxJobs: 5, endAt: at(4), overlap: 'allow' })
  expect(await t.work()).toEqual([1, 2, 4])
})

test.each([undefined, at(-48), at(0), at(5)])(
  'a new schedule whose end has passed is listed as ended (startAt: %s)',
  async (startAt) => {
    await using t = await setup()
    const options = { kind, every: '1h', startAt, endAt: at(-1), overlap: 'allow' } as const
    expect(await t.mill.schedule('s', options)).toMatchObject({ ended: true })
    expect(await t.work()).toEqual([])
  },
)

test.each([
  [{ startAt: at(2), endAt: at(1) }, /endAt.*before startAt/],
  [{ endAt: new Date(NOON / 1_000) }, /endAt.*milliseconds, not seconds/],
  [{ endAt: new Date(NOON * 1_000) }, /endAt.*after the year 9999/],
  [{ endAt: '2030-01-01' }, /endAt.*it must be a Date/],
  [{ maxJobs: 0 }, /maxJobs.*positive integer/],
  [{ maxJobs: 1.5 }, /maxJobs.*positive integer/],
  [{ maxJobs: '12' }, /maxJobs.*positive integer/],
])('%j is rejected', async (options: object, message) => {
  await using t = await setup()
  const call = t.mill.schedule('s', { kind, every: '1h', overlap: 'allow', ...options })
  await expect(call).rejects.toThrow(InvalidOptionError)
  await expect(call).rejects.toThrow(message)
  expect(await t.mill.schedules.list()).toEqual([])
})

test('the update of a worker that knows no ends fails where it would pass one', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('count', { kind, every: '1h', maxJobs: 5, overlap: 'allow' })
  await t.mill.schedule('date', { kind, every: '1h', endAt: at(2), overlap: 'allow' })
  const fire = (name: string) =>
    t.sql.query(
      "update schedules set next_fire_at = next_fire_at + interval '1 hour' where schedule = $1",
      [name],
    )
  await expect(fire('count')).rejects.toThrow('schedules_end')
  await fire('date')
  await expect(fire('date')).rejects.toThrow('schedules_end')
})
