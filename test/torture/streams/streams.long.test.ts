import { expect, test } from 'vitest'
import { freshDatabase } from '../../support/database.ts'
import { stormStreams } from './streams.ts'

test('while consumers are killed no event is missed or doubled, unlike with a reader of a serial column', async () => {
  await using database = await freshDatabase()
  const storm = {
    durationMs: 4_000,
    seed: 11,
    publishers: 10,
    maxKillIntervalMs: 3_000,
    atLeast: 100,
  }
  const report = await stormStreams(database.url, storm)
  expect(report.violations).toEqual([])
  expect(report.committed).toBeGreaterThanOrEqual(100)
  expect(report.events).toBe(report.committed)
  expect(report.naiveLost).toBeGreaterThan(0)
})
