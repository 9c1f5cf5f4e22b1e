import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { isShortRun } from '../../support/short-run.ts'
import { violationsOf } from '../processes/check.ts'
import type { FullEvidence } from '../processes/evidence.ts'
import { checkHistory } from '../history/check.ts'
import { createOrders } from '../processes/orders.ts'
import { processesOn } from '../processes/processes.ts'
import type { Processes } from '../processes/processes.ts'
import type { TortureProcess } from '../process.ts'
import { builtVersion } from './earlier-version.ts'
import type { EarlierVersion } from './earlier-version.ts'
import { migrateProcess } from './migrate-process.ts'
import { endStalls, killInside, stallSteps, versionOf } from './stalls.ts'

export interface UnderLoadOptions {
  readonly from: EarlierVersion
  /** The folder of the version that migrates, and its newest migration. */
  readonly to: { readonly folder: string; readonly newest: number }
  readonly seed: number
  /** Worker processes of each version, with one producer fewer. */
  readonly workers: number
  /** Jobs per second of each producer. */
  readonly perSecond: number
  readonly leaseMs: number
  /** Jobs ended before the migration, and at least as many by each version beside the other. */
  readonly jobs: number
}

export interface UnderLoadReport {
  /** The steps inside which the process that migrated was killed. */
  readonly killedInside: readonly number[]
  /** The exit code and output of each of the concurrent `migrate up` processes at the end. */
  readonly concurrentResults: readonly string[]
  /** Jobs that ended while the steps ran. */
  readonly endedMeanwhile: number
  /** Jobs that workers of either version ended after it. */
  readonly endedSideBySide: { readonly earlier: number; readonly newer: number }
  /** Warnings and errors of all workers and producers. */
  readonly warnings: readonly string[]
  readonly deadlocks: number
  readonly evidence: FullEvidence
  readonly violations: readonly string[]
}

/**
 * Migrates from an earlier version while its workers and producers run. The migration is killed
 * inside each step and restarted, and finally run by two processes at once. Afterwards processes of
 * both versions work side by side.
 */
export async function migrateUnderLoad(
  url: string,
  options: UnderLoadOptions,
): Promise<UnderLoadReport> {
  const earlier = builtVersion(options.from)
  await migrateFirst(url, earlier, options.from.newest)
  await createOrders(url)
  const all = processesOn(url, CONCURRENCY)
  try {
    const before = await startProcessGroup(all, { ...options, folder: earlier, first: 0 })
    await untilEnded(url, before.workers, options.jobs)
    const endedBefore = await endedBy(url)
    await stallSteps(url, STALL_SECONDS)
    const killedInside = await killInsideEachStep(url, options)
    const concurrentResults = await migrateConcurrently(url, options)
    await endStalls(url)
    const endedMeanwhile = (await endedBy(url)) - endedBefore

    const after = await startProcessGroup(all, {
      ...options,
      folder: options.to.folder,
      first: SECOND_RANGE_START,
    })
    const endedSideBySide = await runSideBySide(url, [before, after], options.jobs)
    for (const producer of [...before.producers, ...after.producers]) await producer.terminate()
    await all.untilDrained(DRAIN_TIMEOUT_MS)
    const [warnings, deadlocks, evidence] = [
      all.warnings(),
      await deadlocksOf(url),
      await all.evidence(),
    ]
    const violations = [...violationsOf(evidence), ...checkHistory(evidence.facts)]
    const found = { warnings, deadlocks, evidence, violations }
    return { killedInside, concurrentResults, endedMeanwhile, endedSideBySide, ...found }
  } finally {
    await all.close()
  }
}

const CONCURRENCY = 20
/** Seconds that each command of a step takes longer. */
export const STALL_SECONDS: number = isShortRun ? 0.02 : 0.05
const DRAIN_TIMEOUT_MS = 180_000
/** The first number of the producers that come later. */
const SECOND_RANGE_START = 1_000_000_000

export async function migrateFirst(url: string, folder: string, newest: number): Promise<void> {
  const { code, printed } = await migrateProcess(folder, url).ended
  if (code !== 0 || (await versionOf(url)) !== newest) {
    throw new Error(`migrate up of ${folder} did not reach version ${newest}: ${printed}`)
  }
}

interface ProcessGroup {
  readonly workers: readonly TortureProcess[]
  readonly producers: readonly TortureProcess[]
}

async function startProcessGroup(
  all: Processes,
  options: UnderLoadOptions & { readonly folder: string; readonly first: number },
): Promise<ProcessGroup> {
  const { folder, first, seed, perSecond, leaseMs } = options
  const workers = Array.from({ length: options.workers }, () => all.startWorker(folder))
  const producers = Array.from({ length: Math.max(1, options.workers - 1) }, (_, index) => {
    const numbers = { first: first + index * (SECOND_RANGE_START / 100), jobs: null }
    const settings = { seed: seed + first + index, ...numbers, perSecond, leaseMs }
    return all.startProducer({ ...settings, tasks: 'any' }, folder)
  })
  return { workers: await Promise.all(workers), producers: await Promise.all(producers) }
}

/** Returns the numbers of the migrations that were killed. */
async function killInsideEachStep(url: string, { from, to }: UnderLoadOptions): Promise<number[]> {
  const killed: number[] = []
  for (let version = from.newest; version < to.newest; version += 1) {
    await killInside(url, version, () => migrateProcess(to.folder, url))
    killed.push(version + 1)
  }
  return killed
}

async function migrateConcurrently(url: string, { to }: UnderLoadOptions): Promise<string[]> {
  const both = [migrateProcess(to.folder, url), migrateProcess(to.folder, url)]
  const ends = await Promise.all(both.map(({ ended }) => ended))
  return ends.map(({ code, printed }) => `${code}: ${printed.trim()}`)
}

/** How many jobs the workers of either version ended, while both were running. */
async function runSideBySide(
  url: string,
  [earlier, newer]: readonly [ProcessGroup, ProcessGroup],
  jobs: number,
): Promise<UnderLoadReport['endedSideBySide']> {
  const before = await endedBy(url, earlier.workers)
  await untilEnded(url, newer.workers, jobs)
  await untilEnded(url, earlier.workers, before + jobs)
  return {
    earlier: (await endedBy(url, earlier.workers)) - before,
    newer: await endedBy(url, newer.workers),
  }
}

export async function untilEnded(
  url: string,
  workers: readonly Pick<TortureProcess, 'name'>[],
  jobs: number,
): Promise<void> {
  await until(async () => (await endedBy(url, workers)) >= jobs, { ms: 120_000, every: 50 })
}

/** Jobs that these workers ended; without any, all of them. */
export async function endedBy(
  url: string,
  workers?: readonly Pick<TortureProcess, 'name'>[],
): Promise<number> {
  const names = workers?.map(({ name }) => name) ?? null
  const [row] = await runSql(
    url,
    `select count(*)::int as ended from millrace.finished
     where $1::text[] is null or worker = any ($1::text[])`,
    [names],
  )
  return Number(row?.['ended'])
}

export async function deadlocksOf(url: string): Promise<number> {
  const [row] = await runSql(
    url,
    'select deadlocks from pg_stat_database where datname = current_database()',
  )
  return Number(row?.['deadlocks'])
}
