import { expect, test } from 'vitest'
import { freshDatabase } from '../../support/database.ts'
import { backlog } from './backlog.ts'
import type { BacklogReport, BacklogVariant } from './backlog.ts'

const SIZES = { ready: 20_000, future: 20_000, finished: 20_000, unknown: 20_000 }
const STEPS = 60
const SLOTS = 10

let measured: Promise<BacklogReport> | undefined

/** Measured once for all the tests. */
function report(): Promise<BacklogReport> {
  measured ??= measure()
  return measured
}

async function measure(): Promise<BacklogReport> {
  await using database = await freshDatabase()
  // Awaited here, because the database is dropped when this function returns.
  return await backlog(database.url, {
    ...SIZES,
    steps: STEPS,
    slots: SLOTS,
    print: () => undefined,
  })
}

async function variants(fairness: BacklogVariant['fairness']): Promise<readonly BacklogVariant[]> {
  return (await report()).variants.filter((variant) => variant.fairness === fairness)
}

// The first scan reads the rows in front of the due jobs, and so does an occasional scan from the
// start, more often on a slow machine. A claim never does. A quarter of the unknown jobs have each
// priority: if all sixty claims read them, that would be 15 times their total.
function assertNoFullScans({ full, small }: BacklogVariant): void {
  expect(full.rows).toBe(STEPS * SLOTS)
  expect(small.rows).toBe(STEPS * SLOTS)
  expect(full.entries - small.entries).toBeLessThan(12 * SIZES.unknown)
}

test('a claim does not scan future jobs, finished ones and those of unknown kinds', async () => {
  const strict = await variants('strict')
  expect(strict.map(({ statistics }) => statistics)).toEqual(['stale', 'fresh', 'missing'])
  for (const variant of strict) assertNoFullScans(variant)
})

test('a claim does not scan them when priorities rotate either', async () => {
  for (const variant of await variants('rotate')) assertNoFullScans(variant)
})

test('there is a gate for each way to claim and each state of the statistics', async () => {
  const { gates } = await report()
  expect(gates).toHaveLength(6)
  for (const { ratio } of gates) expect(ratio).toBeGreaterThan(0)
})
