import { expect, test, vi } from 'vitest'
import { readTiming } from '../../../src/schedules/time/timing.ts'
import { boundaryAfter, boundaryUntil } from '../../../src/schedules/time/timing.ts'
import type { Timing } from '../../../src/schedules/time/timing.ts'

const NEW_YEAR = Date.parse('2026-01-01T00:00:00Z')

function fires(timing: Timing, count: number): readonly number[] {
  const found: number[] = []
  for (let at = boundaryAfter(timing, NEW_YEAR, NEW_YEAR); at !== null && found.length < count;) {
    found.push(at)
    at = boundaryAfter(timing, at, NEW_YEAR)
  }
  return found
}

// In Santiago the clock leaves out a midnight, which a pattern with all hours would pass over.
test.each([
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  [' @Midnight ', '0 0 * * *'],
  ['@weekly', '0 0 * * SUN'],
  ['@monthly', '0 0 1 * *'],
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
])('%s is stored as typed, and fires like %s', (cron, fields) => {
  const timezone = 'America/Santiago'
  const named = readTiming({ cron, timezone })
  expect(named).toEqual({ type: 'cron', cron, timezone })
  expect(fires(named, 400)).toEqual(fires(readTiming({ cron: fields, timezone }), 400))
})

test.each([
  ['0/15 * * * *', '0-59/15 * * * *', '0,15,30,45 * * * *'],
  ['5/20 59/5 * * * *', '5-59/20 59-59/5 * * * *', '5,25,45 59 * * * *'],
  ['0 0/1 * * *', '0 0-23/1 * * *', '0 * * * *'],
  ['0 1,10/6,2-6/4 * * *', '0 1,10-23/6,2-6/4 * * *', '0 1,2,6,10,16,22 * * *'],
  ['0 0 11/10 feb/5 *', '0 0 11-31/10 feb-12/5 *', '0 0 11,21,31 2,7,12 *'],
  ['0 0 * * MON/2', '0 0 * * MON-7/2', '0 0 * * MON,WED,FRI,SUN'],
  ['0 0 * * SUN/3', '0 0 * * SUN-7/3', '0 0 * * SUN,WED,SAT'],
  ['0 0 13 * +5/2', '0 0 13 * +5-7/2', '0 0 13 * +FRI,SUN'],
])('%s is stored as %s, and fires like %s', (cron, stored, list) => {
  const timezone = 'Europe/Berlin'
  const timing = readTiming({ cron, timezone })
  expect(timing).toEqual({ type: 'cron', cron: stored, timezone })
  expect(fires(timing, 30)).toEqual(fires(readTiming({ cron: list, timezone }), 30))
})

test.each([
  ['@every 5m', 300_000],
  ['@every 1h30m', 5_400_000],
  ['@every 1h0m0s', 3_600_000],
  ['@EVERY  1.5s', 1_500],
])('%s is read as an interval', (cron, everyMs) => {
  expect(readTiming({ cron })).toEqual({ type: 'every', everyMs })
})

test.each([
  ['0 0 L * *', ['01-31', '02-28', '03-31']],
  ['0 0 15W * *', ['01-15', '02-16', '03-16']],
  ['0 0 LW * *', ['01-30', '02-27', '03-31']],
  ['0 0 * * FRI#2', ['01-09', '02-13', '03-13']],
  ['0 0 * * FRIL', ['01-30', '02-27', '03-27']],
  ['0 0 13 * +FRI', ['02-13', '03-13', '11-13']],
])('%s fires on the days that the guide says, searched forwards and backwards', (cron, days) => {
  const timing = readTiming({ cron })
  const found = fires(timing, 3)
  expect(found.map((at) => new Date(at).toISOString())).toEqual(
    days.map((day) => `2026-${day}T00:00:00.000Z`),
  )
  const [first, second = 0] = found
  expect(boundaryUntil(timing, second - 1, NEW_YEAR)).toBe(first)
})

test.each([
  ['0 0 * 13 *', '"13" is not a valid month: expected 1 to 12'],
  ['0 0 * jan,13 *', '"13" is not a valid month'],
  ['0 0 0 * *', '"0" is not a valid day of the month'],
  ['0 24 * * *', '"24" is not a valid hour'],
  ['0 22-2 * * *', '"22-2" is not a valid hour: expected 0 to 23; a range must ascend'],
  ['60/15 * * * *', '"60/15" is not a valid minute: expected 0 to 59; steps are written */5'],
  ['5/0 * * * *', '"5/0" is not a valid minute'],
  ['0 0 0/2 * *', '"0/2" is not a valid day of the month'],
  ['5/10 24 * * *', '"24" is not a valid hour'],
  ['0 0 * * MONDAY', '"MONDAY" is not a valid weekday'],
  ['0 0 * * FRI-MON', '"FRI-MON" is not a valid weekday'],
  ['70 0 0 * * *', '"70" is not a valid second'],
])('the error about %s quotes what was typed', (cron, message) => {
  expect(() => readTiming({ cron })).toThrow(message)
})

test('the times of a pattern look up their zone only around its clock changes', () => {
  const timing = readTiming({ cron: '30 9 * * *', timezone: 'Europe/Berlin' })
  using formats = vi.spyOn(Intl.DateTimeFormat.prototype, 'formatToParts')
  using lookups = vi.spyOn(Temporal.ZonedDateTime.prototype, 'getTimeZoneTransition')

  expect(fires(timing, 365)).toHaveLength(365)
  expect(formats.mock.calls.length).toBe(0)
  expect(lookups.mock.calls.length).toBeLessThan(50)
})
