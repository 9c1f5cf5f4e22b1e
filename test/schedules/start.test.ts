import { types as pgTypes } from 'pg'
import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError } from '../../src/index.ts'
import { registerSchedule } from '../../src/schedules/statements.ts'
import { untilBlocked } from '../support/blocked.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { statementSetup } from '../support/statement-setup.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from './fire/fired.ts'

const HOUR = 3_600_000
const DAY = 24 * HOUR
const kind = defineJob('sweep')
const at = (hours: number): Date => new Date(NOON + hours * HOUR)
const daily = (hours: number) => ({ kind, every: '1d', startAt: at(hours) }) as const

/** Lets a worker fire what is due, and returns the times of all jobs, in hours after noon. */
async function fire({ mill, clock }: ManualSetup): Promise<readonly number[]> {
  await using _worker = await startUnrelatedWorker(mill)
  await until(async () => ((await nextOf(mill, 's')) ?? Infinity) > clock.now())
  return (await boundariesOf(mill, 's')).map((time) => (time - NOON) / HOUR)
}

test('an interval fires first at its start, not earlier, and counts from it', async () => {
  await using t = await manualSetup()
  expect(await t.mill.schedule('s', daily(50))).toMatchObject({ nextFireAt: at(50) })
  expect(await t.mill.schedules.next('s', 2)).toEqual([at(50), at(74)])
  t.clock.leap(50 * HOUR - 1)
  expect(await fire(t)).toEqual([])
  t.clock.leap(1)
  expect(await fire(t)).toEqual([50])
  t.clock.leap(DAY)
  expect(await fire(t)).toEqual([50, 74])
})

for (const dedup of [undefined, 'key']) {
  test(
    `three replicas that start a schedule now at each boot create one job (dedup: ${dedup})`,
    slowUnless(dedup === undefined),
    async () => {
      await using t = await manualSetup()
      await using second = await manualSetup({ schema: t.schema })
      await using third = await manualSetup({ schema: t.schema })
      async function boot(afterMs: number): Promise<void> {
        const calls = [t, second, third].map(({ mill, clock }) => {
          clock.leap(afterMs)
          return mill.schedule('s', { kind, every: '1d', startAt: new Date(clock.now()), dedup })
        })
        await Promise.all(calls)
      }
      await boot(0)
      await boot(HOUR)
      const [, fired] = await Promise.all([boot(0), fire(t)])
      expect(fired).toEqual([0])
      await boot(HOUR)
      expect(await fire(t)).toEqual([0])
      expect(await nextOf(t.mill, 's')).toBe(NOON + DAY)
    },
  )
}

test('until a schedule has fired, the registered start applies, earlier or later', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', { kind, every: '1d' })
  const next = async (hours: number) => (await t.mill.schedule('s', daily(hours))).nextFireAt
  expect([await next(5), await next(50), await next(49)]).toEqual([at(5), at(50), at(49)])
  expect([await next(-5), await next(0), await next(30)]).toEqual([at(19), at(0), at(30)])
  await t.mill.schedule('s', { kind, every: '1d' })
  expect(await nextOf(t.mill, 's')).toBe(NOON + 30 * HOUR)
})

test('of many registrations at once, all succeed and the last one applies', async () => {
  await using t = await manualSetup()
  const hours = Array.from({ length: 200 }, (_, index) => 1 + ((index * 37) % 200))
  const records = await Promise.all(hours.map((each) => t.mill.schedule('s', daily(each))))
  expect(records.map(({ nextFireAt }) => nextFireAt)).toEqual(hours.map(at))
  expect(await t.mill.schedules.next('s', 1)).toEqual([records.at(-1)?.nextFireAt])
})

test('registrations on many connections all succeed, and one applies whole', async () => {
  await using t = await manualSetup()
  const sessions = await Promise.all(Array.from({ length: 14 }, () => t.session()))
  await Promise.all(
    sessions.map(async (tx, index) => {
      await tx.query('begin')
      await t.mill.in(tx).schedule('s', { ...daily(index + 1), maxJobs: index + 1 })
      await tx.query('commit')
    }),
  )
  const [schedule] = await t.mill.schedules.list()
  expect(schedule?.nextFireAt).toEqual(at(schedule?.maxJobs ?? 0))
})

test.each([
  ['today', 0, [12]],
  ['next midnight', 24, [12]],
])(
  'a start of %s, computed at a boot each day, does not postpone the first job',
  async (_title, ahead, jobs) => {
    await using t = await manualSetup()
    for (const midnight of [-12, 12, 36]) {
      await t.mill.schedule('s', { kind, every: '7d', startAt: at(midnight + ahead) })
      await fire(t)
      t.clock.leap(DAY)
    }
    expect(await fire(t)).toEqual(jobs)
  },
)

test('a new zone keeps the start of a pattern with all hours', async () => {
  await using t = await manualSetup()
  const options = { kind, cron: '0 * * * *', startAt: at(50), overlap: 'allow' } as const
  await t.mill.schedule('s', options)
  const moved = await t.mill.schedule('s', { ...options, timezone: 'Asia/Kolkata' })
  expect(moved.nextFireAt).toEqual(at(50.5))
})

test('an unchanged registration writes nothing', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', daily(50))
  await t.mill.schedule('s', daily(50))
  expect((await t.sql.query('select revision from schedules')).rows).toEqual([{ revision: 1 }])
})

test('a past or present start keeps a due time, and none applies after the first job', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', daily(0))
  t.clock.leap(HOUR)
  await t.mill.schedule('s', daily(1))
  await t.mill.schedule('s', daily(-5))
  expect(await fire(t)).toEqual([0])
  expect(await t.mill.schedule('s', daily(50))).toMatchObject({ nextFireAt: at(24) })
  const changed = await t.mill.schedule('s', { ...daily(50), every: '2h', overlap: 'allow' })
  expect(changed.nextFireAt).toEqual(at(3))
})

test('a pause, a resume and a manual run keep the start', async () => {
  await using t = await manualSetup()
  const { schedules } = t.mill
  await t.mill.schedule('s', daily(50))
  await schedules.runNow('s')
  await schedules.pause('s')
  expect(await schedules.next('s', 1)).toEqual([at(50)])
  await t.mill.schedule('s', daily(60))
  await schedules.resume('s')
  expect(await schedules.next('s', 1)).toEqual([at(60)])
})

test('a start that passes during a pause is not caught up', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', daily(5))
  await t.mill.schedules.pause('s')
  t.clock.leap(6 * HOUR)
  await t.mill.schedules.resume('s')
  expect(await t.mill.schedules.next('s', 1)).toEqual([at(29)])
})

test.each([
  [{ every: '1d', catchUp: 'last' }, 20],
  [{ every: '1d', catchUp: { all: 100 } }, 20],
  [{ cron: '0 9 * * *', catchUp: { all: 100 } }, 21],
] as const)('a past start only anchors the times: %j', async (options, next) => {
  await using t = await manualSetup()
  for (let boot = 0; boot < 2; boot += 1) {
    await t.mill.schedule('s', { ...options, kind, startAt: at(-100) })
    expect(await fire(t)).toEqual([])
  }
  expect(await t.mill.schedules.next('s', 1)).toEqual([at(next)])
})

test.each([
  ['1d', 60_000, -60_000],
  ['1d', 60_001, DAY - 60_001],
  ['1mo', 60_000, -60_000],
  ['1s', 30_500, -500],
] as const)('with every: %s, a start %i ms ago first fires at %i ms', async (every, ago, first) => {
  await using t = await manualSetup()
  await t.mill.schedule('s', { kind, every, startAt: new Date(NOON - ago), overlap: 'allow' })
  expect(await nextOf(t.mill, 's')).toBe(NOON + first)
})

test.each([
  ['2025-10-25T06:00:00.000Z', ['2025-10-25T06:00Z', '2025-10-26T07:00Z']],
  ['2025-10-25T06:00:00.001Z', ['2025-10-26T07:00Z', '2025-10-27T07:00Z']],
])('a pattern fires first at its match in its time zone at or after %s', async (start, times) => {
  await using t = await manualSetup()
  const timing = { cron: '0 8 * * *', timezone: 'Europe/Berlin' }
  await t.mill.schedule('s', { ...timing, kind, startAt: new Date(start) })
  await t.mill.schedules.pause('s')
  await t.mill.schedules.resume('s')
  expect(await t.mill.schedules.next('s', 2)).toEqual(times.map((time) => new Date(time)))
})

test.each([undefined, at(50)])(
  'a new timing counts from the stored start (startAt: %s)',
  async (startAt) => {
    await using t = await manualSetup()
    await t.mill.schedule('s', daily(50))
    const pattern = await t.mill.schedule('s', { kind, cron: '0 15 * * *', startAt })
    expect(pattern).toMatchObject({ cron: '0 15 * * *', nextFireAt: at(51) })
    const interval = await t.mill.schedule('s', { kind, every: '1h', startAt, overlap: 'allow' })
    expect(interval).toMatchObject({ everyMs: HOUR, nextFireAt: at(50) })
  },
)

test('a new timing after the start keeps a due job, and otherwise adds none', async () => {
  await using t = await manualSetup()
  const startAt = at(-5)
  await t.mill.schedule('s', { kind, cron: '@yearly', startAt })
  await t.mill.schedule('due', daily(-5))
  t.clock.leap(20 * HOUR)
  const change = (name: string) =>
    t.mill.schedule(name, { kind, every: '2h', startAt, overlap: 'allow' })
  expect(await change('s')).toMatchObject({ nextFireAt: at(21) })
  expect(await change('due')).toMatchObject({ nextFireAt: at(19) })
})

test.each(['commit', 'rollback'])(
  'a registration applies after the %s that it waited for',
  async (end) => {
    await using t = await manualSetup()
    const tx = await t.session()
    await tx.query('begin')
    await t.mill.in(tx).schedule('s', daily(50))
    expect(await t.mill.in(tx).schedule('s', daily(70))).toMatchObject({ nextFireAt: at(70) })
    const waiting = t.mill.schedule('s', { ...daily(60), every: '1h', overlap: 'allow' })
    await untilBlocked(t.sql)
    await tx.query(end)
    expect(await waiting).toMatchObject({ everyMs: HOUR, nextFireAt: at(60) })
  },
)

const REGISTRATION = {
  schedule: 's',
  kind: 'sweep',
  queue: 'default',
  payload: 'null',
  options: null,
  dedup_key: null,
  dedup: null,
  merge: null,
  cron: null,
  timezone: null,
  every_ms: DAY,
  expires_after_ms: null,
  lease_ms: 1_000,
  priority: 5,
  catch_up: 1,
  skips_overlap: false,
  end_at: null,
  max_jobs: null,
  start_at: at(1).toISOString(),
  local_start: null,
  next_boundary: at(1).toISOString(),
  read_revision: null,
  read_fire_at: null,
}

test.each([
  ['has fired', "next_fire_at = next_fire_at + interval '1 day'"],
  ['has changed', 'revision = revision + 1'],
])('a start is not moved if the schedule %s since it was read', async (_title, change) => {
  await using t = await statementSetup()
  await t.run(registerSchedule, REGISTRATION)
  await t.sql.query(`update schedules set ${change}`)
  const later = { start_at: at(50).toISOString(), next_boundary: at(50).toISOString() }
  const read = { read_revision: 1, read_fire_at: REGISTRATION.next_boundary }

  expect(await t.run(registerSchedule, { ...REGISTRATION, ...later, ...read })).toEqual([])
  await t.run(registerSchedule, { ...REGISTRATION, ...later, priority: 1 })
  expect((await t.sql.query('select priority, start_at from schedules')).rows).toEqual([
    { priority: 1, start_at: at(1) },
  ])
})

test.each([
  ['2030-01-01', 'it must be a Date'],
  [NOON, 'it must be a Date'],
  [null, 'it must be a Date'],
  [new Date(Number.NaN), 'the Date is invalid'],
  [new Date(NOON * 1_000), 'after the year 9999'],
])('startAt: %s is rejected', async (startAt, message) => {
  await using t = await manualSetup()
  // @ts-expect-error Only a Date is allowed.
  const call = t.mill.schedule('s', { kind, every: '1d', startAt })
  await expect(call).rejects.toThrow(InvalidOptionError)
  await expect(call).rejects.toThrow(new RegExp(`startAt.*${message}`))
  expect(await t.mill.schedules.list()).toEqual([])
})

test('a schedule can be registered again in a transaction that returns numbers as text', async () => {
  await using t = await manualSetup()
  const { builtins, getTypeParser } = pgTypes
  const types = {
    getTypeParser: (oid: Parameters<typeof getTypeParser>[0]) =>
      oid === builtins.FLOAT8 ? String : getTypeParser(oid),
  }
  const tx = { query: (text: string, values: unknown[]) => t.sql.query({ text, values, types }) }
  await t.sql.query('begin')
  for (const hours of [2, 2, 1]) {
    const record = await t.mill.in(tx).schedule('s', { ...daily(hours), endAt: at(99) })
    expect(record).toMatchObject({ everyMs: DAY, endAt: at(99), jobCount: 0 })
  }
  await t.sql.query('commit')
  expect(await t.mill.schedules.next('s', 1)).toEqual([at(1)])
})
