import { expect, test } from 'vitest'
import { freshDatabase } from '../../support/database.ts'
import { snapshot } from './snapshot.ts'

test('while a snapshot is held dead rows pile up, but every job is done, and nothing is left', async () => {
  await using database = await freshDatabase()
  const printed: string[] = []
  const options = { baselineMs: 2_000, heldMs: 3_000, intervalMs: 1_000, releaseMs: 120_000 }
  const load = { rate: 1_000, share: 1, calibrationMs: 500, concurrency: 50 }
  const { held, control, caughtUpMs, gates } = await snapshot(
    { held: database.url, control: null },
    { ...options, ...load, print: (line) => printed.push(line) },
  )
  expect(control).toBeNull()
  expect([held.before.length, held.during.length]).toEqual([2, 3])
  // On a busy machine an interval may pass without a job.
  const busy = [...held.before, ...held.during].filter(
    ({ perSecond, claims, starts }) => perSecond > 0 && claims.count > 0 && starts.count > 0,
  )
  expect(busy).not.toEqual([])
  for (const { starts } of busy) expect(starts.p99).toBeGreaterThanOrEqual(starts.p50)
  expect(held.during.at(-1)?.deadReady).toBeGreaterThan(0)
  expect(caughtUpMs).not.toBeNull()
  expect(gates.map(({ limit }) => limit)).toEqual([0.9, 0.9, 1.5, 1.5, 1])
  expect(printed.filter((line) => line.startsWith('held '))).toHaveLength(3)
})
