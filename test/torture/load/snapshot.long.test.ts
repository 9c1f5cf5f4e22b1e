import { expect, test } from 'vitest'
import { freshDatabase } from '../../support/database.ts'
import { snapshot } from './snapshot.ts'

test('while a snapshot is held dead rows pile up, but every job is done, and nothing is left', async () => {
  await using database = await freshDatabase()
  const printed: string[] = []
  const options = { baselineMs: 2_000, heldMs: 3_000, intervalMs: 1_000, releaseMs: 30_000 }
  const load = { rate: 1_000, share: 1, calibrationMs: 500, concurrency: 50 }
  const { held, control, caughtUpMs, gates } = await snapshot(
    { held: database.url, control: null },
    { ...options, ...load, print: (line) => printed.push(line) },
  )
  expect(control).toBeNull()
  expect([held.before.length, held.during.length]).toEqual([2, 3])
  for (const line of [...held.before, ...held.during]) {
    expect(line.perSecond).toBeGreaterThan(0)
    expect(line.claims.count).toBeGreaterThan(0)
    expect(line.starts.p99).toBeGreaterThanOrEqual(line.starts.p50)
  }
  expect(held.during.at(-1)?.deadReady).toBeGreaterThan(0)
  expect(caughtUpMs).not.toBeNull()
  expect(gates.map(({ limit }) => limit)).toEqual([0.9, 0.9, 1.5, 1.5, 1])
  expect(printed.filter((line) => line.startsWith('held '))).toHaveLength(3)
})
