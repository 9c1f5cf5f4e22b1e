import { expect, test } from 'vitest'
import { freshDatabase } from '../support/database.ts'
import { scheduleDay } from '../torture/schedules/day.ts'

test('while workers are killed for half a virtual hour, each scheduled time fires exactly once', async () => {
  await using database = await freshDatabase()
  const options = { seed: 1, hours: 0.5, processes: 3, workers: 2, kills: 4 }
  const report = await scheduleDay(database.url, options)
  expect(report.violations).toEqual([])
  expect(report).toMatchObject({ plain: 360, keyed: 6, fired: 361, merged: 5 })
  expect(report.kills).toBeGreaterThan(2)
})
