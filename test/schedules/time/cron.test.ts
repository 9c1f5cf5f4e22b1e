import { expect, test } from 'vitest'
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
  ['5/15 * * * *', '"5/15" is not a valid minute: expected 0 to 59; steps are written */5'],
  ['0 0 * * MONDAY', '"MONDAY" is not a valid weekday'],
  ['0 0 * * FRI-MON', '"FRI-MON" is not a valid weekday'],
  ['70 0 0 * * *', '"70" is not a valid second'],
])('the error about %s quotes what was typed', (cron, message) => {
  expect(() => readTiming({ cron })).toThrow(message)
})
