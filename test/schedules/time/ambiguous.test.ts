import { expect, test } from 'vitest'
import { defineHandlers, defineJob } from '../../../src/index.ts'
import { unambiguousCron, unambiguousZone } from '../../../src/schedules/time/ambiguous.ts'
import { boundaryAfter, readTiming } from '../../../src/schedules/time/timing.ts'
import type { Timing } from '../../../src/schedules/time/timing.ts'
import { isZone } from '../../../src/schedules/time/zone.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from '../fire/fired.ts'

const HOUR = 3_600_000
const kind = defineJob('report')

function timesOf(timing: Timing, count: number): readonly string[] {
  let at = Date.UTC(2030, 0, 1)
  return Array.from({ length: count }, () => {
    at = boundaryAfter(timing, at, 0) ?? Number.NaN
    return new Date(at).toISOString().slice(5, 16)
  })
}

/** The patterns or zones that the error of a registration advises. */
function adviceFor(options: { cron: string; timezone?: string }): readonly string[] {
  try {
    readTiming(options)
    return []
  } catch (error) {
    return Array.from(String(error).matchAll(/(?:rite|or) '([^']+)'/g), ([, text = '']) => text)
  }
}

// 1 January 2030 is a Tuesday.
test.each([
  ['0 12 * * ? *', '0 12 * * *', ['01-01T12:00', '01-02T12:00']],
  ['0/15 * * * ? *', '0/15 * * * *', ['01-01T00:15', '01-01T00:30']],
  ['0 8 1 * ? *', '0 8 1 * *', ['01-01T08:00', '02-01T08:00']],
  ['0 6 ? * 1 *', '0 6 * * SUN', ['01-06T06:00', '01-13T06:00']],
  ['0 18 ? * MON-FRI *', '0 18 * * MON-FRI', ['01-01T18:00', '01-02T18:00']],
  ['0 6 ? * 6-7 *', '0 6 * * FRI-SAT', ['01-04T06:00', '01-05T06:00']],
  ['0 6 ? * 6L *', '0 6 * * FRIL', ['01-25T06:00', '02-22T06:00']],
  ['0 6 ? * 3#2 *', '0 6 * * TUE#2', ['01-08T06:00', '02-12T06:00']],
  ['0 6 ? * 4/2 *', '0 6 * * WED-SAT/2', ['01-02T06:00', '01-04T06:00']],
  ['0 0 9 ? * 2-6', '0 0 9 ? * MON-FRI', ['01-01T09:00', '01-02T09:00']],
  ['0 0 9 ? * 6L', '0 0 9 ? * FRIL', ['01-25T09:00', '02-22T09:00']],
  ['0 0 9 ? * 6#3', '0 0 9 ? * FRI#3', ['01-18T09:00', '02-15T09:00']],
  ['0 9 ? * 1,FRI', '0 9 ? * SUN,FRI', ['01-04T09:00', '01-06T09:00']],
  ['0 0 9 ? * 0-1', '0 0 9 * * 0-1', ['01-06T09:00', '01-07T09:00']],
  ['0 9 */1 * 1-5', '0 9 */1 * +1-5', ['01-01T09:00', '01-02T09:00']],
  ['0 9 */2 * MON', '0 9 */2 * +MON', ['01-07T09:00', '01-21T09:00']],
  ['0 0 9 13 * */2', '0 0 9 13 * +*/2', ['01-13T09:00', '04-13T09:00']],
])('%s is refused, and the error advises %s for its usual meaning', (cron, advised, times) => {
  expect(adviceFor({ cron })[0]).toBe(advised)
  expect(timesOf(readTiming({ cron: advised }), 2)).toEqual(times)
})

test.each([
  ['0 12 * * ? *', '0 12 * * * *'],
  ['0 0 9 ? * 2-6', '0 0 9 * * 2-6'],
  ['0 0 9 ? ? 6#3', '0 0 9 * * 6#3'],
  ['0 ? * * *', '0 * * * *'],
  ['0 9 */1 * 1-5', '0 9 1-31/1 * 1-5'],
  ['0 9 */10,3 * */3', '0 9 1-31/10,3 * 0-6/3'],
  ['0 0 9 13 ? */2', '0 0 9 13 * 0-6/2'],
])('the error for %s also advises %s, which keeps the stored times', (cron, advised) => {
  expect([adviceFor({ cron }).at(-1), unambiguousCron(cron)]).toEqual([advised, advised])
  expect(timesOf(readTiming({ cron: advised }), 60)).toEqual(
    timesOf({ type: 'cron', cron, timezone: 'UTC' }, 60),
  )
})

test.each([
  '0 30 12 * * ?',
  '0 30 12 ? * MON-FRI',
  '0 9 ? * FRI#2',
  '0 9 ? * */2',
  '0 9 * * 1',
  '0 9 */2 * *',
  '@weekly',
])('%s is accepted', (cron) => {
  expect(readTiming({ cron })).toMatchObject({ cron: unambiguousCron(cron) })
})

test('of the abbreviations that Node knows, only unambiguous IANA names are accepted', () => {
  const letters = Array.from({ length: 26 }, (_, index) => String.fromCodePoint(65 + index))
  const known = letters.flatMap((a) => letters.map((b) => `${a}${b}T`)).filter(isZone)
  const accepted = known.filter((timezone) => adviceFor({ cron: '@daily', timezone }).length === 0)
  expect(accepted).toEqual(['CET', 'EET', 'GMT', 'HST', 'MET', 'UCT', 'WET'])
  for (const timezone of known) {
    const own = readTiming({ cron: '0 9 1 1,7 *', timezone: unambiguousZone(timezone) })
    expect(timesOf(own, 2)).toEqual(timesOf({ type: 'cron', cron: '0 9 1 1,7 *', timezone }, 2))
  }
})

test.each([
  ['BST', ['Europe/London', 'Asia/Dhaka']],
  ['pst', ['America/Los_Angeles']],
  ['EST', ['America/New_York', 'America/Panama']],
  ['mst', ['America/Denver', 'America/Phoenix']],
  ['UTC+2', ['+02:00']],
  ['GMT-0330', ['-03:30']],
])('the error for the zone %s advises %j', (timezone, advised) => {
  expect(adviceFor({ cron: '@daily', timezone })).toEqual(advised)
  for (const zone of advised) expect(adviceFor({ cron: '@daily', timezone: zone })).toEqual([])
})

test('a fixed offset that an error advises is ahead of UTC', () => {
  expect(timesOf(readTiming({ cron: '0 9 * * *', timezone: '+02:00' }), 1)).toEqual(['01-01T07:00'])
})

test.each([
  ['*/90 * * * *', '90m'],
  ['0/90 * * * * *', '90s'],
  ['0 */36 * * *', '36h'],
  ['0 0 */45 * *', '45d'],
  ['0 0 1 */18 *', '18mo'],
])('the error for %s advises the interval %s', (cron, every) => {
  expect(() => readTiming({ cron })).toThrow(`every: '${every}' or the pattern '@every ${every}'`)
  expect(readTiming({ cron: `@every ${every}` })).toEqual(readTiming({ every }))
})

test.each([
  ['0 9 * * * Europe/Berlin', '0 9 * * *', 'Europe/Berlin'],
  ['0 9 ? * MON UTC', '0 9 ? * MON', 'UTC'],
  ['0 0 9 * * * Asia/Tokyo', '0 0 9 * * *', 'Asia/Tokyo'],
  ['@daily Asia/Tokyo', '@daily', 'Asia/Tokyo'],
  ['CRON_TZ=Asia/Tokyo 0 9 * * *', '0 9 * * *', 'Asia/Tokyo'],
])('the error for %s separates the zone from the pattern', (cron, pattern, zone) => {
  expect(() => readTiming({ cron })).toThrow(`Write cron: '${pattern}' and timezone: '${zone}'.`)
})

test('a stored schedule with such a pattern and zone keeps its times, and can be managed', async () => {
  await using t = await manualSetup()
  const { schedules } = t.mill
  await t.mill.schedule('old', {
    cron: '0 0 * * * *',
    timezone: 'Asia/Dhaka',
    kind,
    overlap: 'allow',
  })
  await t.sql.query(`update schedules set cron = '0 0 * */1 ? 1-5', timezone = 'BST'`)
  const stored = { cron: '0 0 * */1 ? 1-5', timezone: 'BST' }
  await expect(t.mill.schedule('old', { ...stored, kind })).rejects.toThrow('"?"')
  await schedules.pause('old')
  await schedules.resume('old')
  await t.mill.jobs.applyOptions(
    defineJob('report', { retry: { failures: 7 } }),
    {},
    { schedules: true },
  )
  expect(await schedules.list()).toMatchObject([stored])
  await startUnrelatedWorker(t.mill)
  t.clock.advance(HOUR)
  await until(async () => (await nextOf(t.mill, 'old')) === NOON + 2 * HOUR)
  expect(await boundariesOf(t.mill, 'old')).toEqual([NOON + HOUR])
  const { id } = await schedules.runNow('old')
  expect(await t.mill.jobs.get(id)).toMatchObject({ failureLimit: 7 })
})

test.each([
  ['ambiguous-cron', { cron: '0 12 * * ? *' }],
  ['ambiguous-timezone', { cron: '@daily', timezone: 'IST' }],
  ['missing-prefix', null],
])('a job that meets %s waits for corrected code', async (code, timing) => {
  await using mill = await testMill({ database: await poolOfFile() })
  const signUp = defineJob('sign-up', { retry: { failures: 1 } })
  const handlers = defineHandlers().handle(signUp, async () => {
    if (timing === null) await mill.schedules.prune([], { prefix: '' })
    else await mill.schedule('digest', { ...timing, kind })
  })
  const { id } = await mill.enqueue(signUp)
  await expect(mill.drain(handlers)).rejects.toThrow(`Refused '${code}'`)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})
