import { expect, test } from 'vitest'
import { freshDatabase } from '../../support/database.ts'
import { isShortRun } from '../../support/short-run.ts'
import {
  builtVersion,
  earlierVersions,
  lastRelease,
  NO_HISTORY,
  thisVersion,
} from './earlier-version.ts'
import { migrateProcess } from './migrate-process.ts'
import { tryOpen, remove, withIncompatibleMigration } from './compatibility.ts'
import { versionOf } from './stalls.ts'
import { migrateUnderLoad } from './under-load.ts'

const versions = earlierVersions()
// Released migrations do not change, so a short run starts at the last release or just before it.
const released = lastRelease()?.newest ?? 0
const oldest = isShortRun ? versions.findLast(({ newest }) => newest <= released) : versions[0]
// A busy machine may hold up a renewal for two seconds.
const LEASE_MS = 5_000

test('when the schema migrates under load of an earlier version and each step is killed, nothing fails, is lost or doubled', async ({
  skip,
}) => {
  if (oldest === undefined) return skip(NO_HISTORY)
  await using database = await freshDatabase()
  const to = thisVersion()
  const load = {
    seed: 1,
    workers: 2,
    perSecond: isShortRun ? 50 : 300,
    leaseMs: LEASE_MS,
    jobs: 200,
  }
  const report = await migrateUnderLoad(database.url, { ...load, from: oldest, to })

  expect(report.warnings).toEqual([])
  expect(report.deadlocks).toBe(0)
  expect(report.violations).toEqual([])
  expect(await versionOf(database.url)).toBe(to.newest)
  const steps = Array.from({ length: to.newest - oldest.newest }, (_, index) => index + 1)
  expect(report.killedInside).toEqual(steps.map((step) => oldest.newest + step))
  expect(report.concurrentResults.map((end) => end.slice(0, 2))).toEqual(['0:', '0:'])
  // Both print this if the commit of the last step was in flight when its process was killed.
  expect(report.concurrentResults).toContain('0: nothing to do')
  expect(report.endedMeanwhile).toBeGreaterThan(0)
})

test('an earlier version works with the tables of this one, and refuses tables that a later version marks as incompatible', async ({
  skip,
}) => {
  if (oldest === undefined) return skip(NO_HISTORY)
  await using database = await freshDatabase()
  const { folder, newest } = thisVersion()
  const later = withIncompatibleMigration(folder, newest)
  try {
    await migrateProcess(folder, database.url).ended
    expect(tryOpen(builtVersion(oldest), database.url)).toEqual(['opened'])
    await migrateProcess(later, database.url).ended
    expect(await versionOf(database.url)).toBe(newest + 1)
    expect(tryOpen(builtVersion(oldest), database.url)).toEqual(['NOT_MIGRATED', 'ahead'])
    expect(tryOpen(folder, database.url)).toEqual(['NOT_MIGRATED', 'ahead'])
    expect(tryOpen(later, database.url)).toEqual(['opened'])
  } finally {
    remove(later)
  }
})
