import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { migrations } from '../../../src/index.ts'
import { freshDatabase } from '../../support/database.ts'
import { createRole } from '../../support/roles.ts'
import { isShortRun } from '../../support/short-run.ts'
import {
  builtVersion,
  NO_HISTORY,
  olderReleases,
  previousRelease,
  thisVersion,
} from './earlier-version.ts'
import { migrateProcess } from './migrate-process.ts'
import { tryOpen, remove, withIncompatibleMigration } from './compatibility.ts'
import { versionOf } from './stalls.ts'
import { migrateUnderLoad } from './under-load.ts'

const previous = previousRelease()
// A busy machine may hold up a renewal for two seconds.
const LEASE_MS = 5_000

test('when the schema migrates under load of the previous release and each step is killed, nothing fails, is lost or doubled', async ({
  skip,
}) => {
  if (previous === undefined) return skip(NO_HISTORY)
  await using database = await freshDatabase()
  const to = thisVersion()
  const load = {
    seed: 1,
    workers: 2,
    perSecond: isShortRun ? 50 : 300,
    leaseMs: LEASE_MS,
    jobs: 200,
  }
  const report = await migrateUnderLoad(database.url, { ...load, from: previous, to })

  expect(report.warnings).toEqual([])
  expect(report.deadlocks).toBe(0)
  expect(report.violations).toEqual([])
  expect(await versionOf(database.url)).toBe(to.newest)
  const steps = Array.from({ length: to.newest - previous.newest }, (_, index) => index + 1)
  expect(report.killedInside).toEqual(steps.map((step) => previous.newest + step))
  expect(report.concurrentResults.map((end) => end.slice(0, 2))).toEqual(['0:', '0:'])
  // Both print this if the commit of the last step was in flight when its process was killed.
  expect(report.concurrentResults).toContain('0: nothing to do')
  expect(report.endedMeanwhile).toBeGreaterThan(0)
})

test('the previous release works with the tables of this one, and refuses tables that a later version marks as incompatible', async ({
  skip,
}) => {
  if (previous === undefined) return skip(NO_HISTORY)
  await using database = await freshDatabase()
  const { folder, newest } = thisVersion()
  const later = withIncompatibleMigration(folder, newest)
  try {
    await migrateProcess(folder, database.url).ended
    expect(tryOpen(builtVersion(previous), database.url)).toEqual(['opened'])
    await migrateProcess(later, database.url).ended
    expect(await versionOf(database.url)).toBe(newest + 1)
    expect(tryOpen(builtVersion(previous), database.url)).toEqual(['NOT_MIGRATED', 'ahead'])
    expect(tryOpen(folder, database.url)).toEqual(['NOT_MIGRATED', 'ahead'])
    expect(tryOpen(later, database.url)).toEqual(['opened'])
  } finally {
    remove(later)
  }
})

test('the commands of the previous release work after the migration', async ({ skip }) => {
  if (previous === undefined) return skip(NO_HISTORY)
  await using database = await freshDatabase()
  await using app = await createRole(database, 'app')
  const folder = builtVersion(previous)
  await migrateProcess(folder, database.url).ended
  await migrateProcess(thisVersion().folder, database.url).ended
  // `migrate grants` of 0.8.0 names objects that have been dropped. With the next release, add it to the commands.
  await using tables = migrations(database.url)
  await tables.grants(app.name)

  const commands = [
    [database.url, 'migrate up'],
    [database.url, 'verify'],
    ...['migrate status --check', 'doctor', 'stats', 'workers', 'queues list', 'kinds list'].map(
      (command) => [app.url, command],
    ),
  ]
  for (const [url = '', command = ''] of commands) {
    const args = [join(folder, 'dist/cli/main.js'), ...command.split(' '), '--database', url]
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    expect({ command, status, printed: stdout + stderr }).toMatchObject({ status: 0 })
  }
  expect(await versionOf(database.url)).toBe(thisVersion().newest)
  expect(tryOpen(thisVersion().folder, app.url)).toEqual(['opened'])
})

test('releases before the previous one refuse the tables of this version', async ({ skip }) => {
  if (previous === undefined) return skip(NO_HISTORY)
  await using database = await freshDatabase()
  await migrateProcess(thisVersion().folder, database.url).ended

  for (const release of olderReleases().slice(isShortRun ? -1 : 0))
    expect(tryOpen(builtVersion(release), database.url)).toEqual(['NOT_MIGRATED', 'ahead'])
})
