import { expect, test } from 'vitest'
import { freshDatabase } from '../../support/database.ts'
import { stormOutbox } from './outbox.ts'

test('while workers are killed, the outbox delivers each key in the order of its commits, one message at a time, and loses none', async () => {
  await using database = await freshDatabase()
  const report = await stormOutbox(database.url, {
    durationMs: 5_000,
    seed: 5,
    senders: 8,
    keys: 20,
    workers: 4,
    maxKillIntervalMs: 2_500,
  })
  expect(report.violations).toEqual([])
  expect(report.committed).toBeGreaterThan(100)
  expect(report.ordered).toBeGreaterThan(100)
  expect(report.delivered + report.dead).toBe(report.committed)
  expect(report.kills).toBeGreaterThan(0)
})
