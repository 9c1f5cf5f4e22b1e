import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { builtVersion, thisVersion } from './earlier-version.ts'
import type { EarlierVersion } from './earlier-version.ts'
import { migrateProcess } from './migrate-process.ts'
import { mixedWorkload } from './mixed-workload.ts'
import { prefetchWorkload } from './prefetch-workload.ts'
import { endStalls, stallSteps, versionOf } from './stalls.ts'
import { deadlocksOf, endedBy, migrateFirst, STALL_SECONDS, untilEnded } from './under-load.ts'
import { workflowWorkload } from './workflow-workload.ts'
import { TIMEOUT_MS } from './workload.ts'
import type { CreateWorkload, ProducerProcess, WorkerProcess, Workload } from './workload.ts'

export const WORKLOADS: ReadonlyMap<string, CreateWorkload> = new Map([
  ['prefetch', prefetchWorkload],
  ['mixed', mixedWorkload],
  ['workflows', workflowWorkload],
])

export interface RolloutOptions {
  readonly from: EarlierVersion
  readonly createWorkload: CreateWorkload
  readonly seed: number
  /** Jobs that each version must finish in each phase. */
  readonly jobs: number
}

export interface RolloutReport {
  /** The number of runs with each outcome. */
  readonly outcomes: Readonly<Record<string, number>>
  readonly violations: readonly string[]
}

/** The processes of one version. */
interface Deployment {
  readonly workers: readonly [WorkerProcess, WorkerProcess]
  readonly producer: ProducerProcess
}

/**
 * Under constant load: migrates, replaces the processes of a release with those of this version, and
 * rolls back to the release. The tables stay migrated.
 */
export async function rollOutAndBack(url: string, options: RolloutOptions): Promise<RolloutReport> {
  const { from, createWorkload, seed, jobs } = options
  const release = builtVersion(from)
  await migrateFirst(url, release, from.newest)
  await using workload = await createWorkload(url, { seed, folder: release })

  async function untilProgress({ workers }: Deployment): Promise<void> {
    await untilEnded(url, workers, (await endedBy(url, workers)) + jobs)
  }

  let current = await deploy(workload, release)
  await untilProgress(current)
  for (const folder of [thisVersion().folder, release]) {
    // A pipeline runs `migrate up` before every deploy, also before a rollback.
    await migrateSlowly(url, folder)
    const next = await deploy(workload, folder)
    await Promise.all([current, next].map(untilProgress))
    await current.producer.terminate()
    await stopWorkers(current)
    await untilProgress(next)
    current = next
  }
  return await finish(url, workload)
}

/**
 * Upgrades from a release that cannot run beside this version. `migrate up` must refuse until its workers have stopped.
 * This version then finishes what the release has left, including the jobs of a killed worker.
 */
export async function stopAndUpgrade(url: string, options: RolloutOptions): Promise<RolloutReport> {
  const { from, createWorkload, seed, jobs } = options
  const release = builtVersion(from)
  const { folder } = thisVersion()
  await migrateFirst(url, release, from.newest)
  await using workload = await createWorkload(url, { seed, folder: release })
  const old = await deploy(workload, release)
  await untilEnded(url, old.workers, jobs)

  const { printed } = await migrateProcess(folder, url).ended
  const isNamed = old.workers.every(({ name }) => printed.includes(name))
  if (!isNamed || (await versionOf(url)) !== from.newest)
    throw new Error(`migrate up did not refuse the live workers: ${printed}`)

  // The producer stops last, because nothing else keeps the workers busy.
  await stopWorkers(old)
  await old.producer.terminate()
  await workload.stopOwnClient?.()
  // Saves the two minutes for which the killed worker counts as live.
  await runSql(url, `update millrace.workers set seen_at = seen_at - interval '2 minutes'`)
  await migrateFirst(url, folder, thisVersion().newest)
  await deploy(workload, folder)
  return await finish(url, workload)
}

async function finish(url: string, workload: Workload): Promise<RolloutReport> {
  const violations = [...(await workload.finish())]
  const deadlocks = await deadlocksOf(url)
  if (deadlocks > 0) violations.push(`the server detected ${deadlocks} deadlocks`)
  return { outcomes: await countOutcomes(url), violations }
}

async function deploy(workload: Workload, folder: string): Promise<Deployment> {
  const workers = [await workload.startWorker(folder), await workload.startWorker(folder)] as const
  return { workers, producer: await workload.startProducer(folder) }
}

/** The kill comes last, so that only the other version can recover those jobs. */
async function stopWorkers({ workers: [stopped, killed] }: Deployment): Promise<void> {
  await until(stopped.isBusy, { ms: TIMEOUT_MS })
  await stopped.terminate()
  await until(killed.isBusy, { ms: TIMEOUT_MS })
  await killed.kill()
}

async function migrateSlowly(url: string, folder: string): Promise<void> {
  await stallSteps(url, STALL_SECONDS)
  const { code, printed } = await migrateProcess(folder, url).ended
  await endStalls(url)
  if (code !== 0 || (await versionOf(url)) !== thisVersion().newest) {
    throw new Error(`migrate up of ${folder} ended with ${code}: ${printed}`)
  }
}

async function countOutcomes(url: string): Promise<Record<string, number>> {
  const rows = await runSql(
    url,
    'select outcome, count(*) from millrace.timeline group by 1 order by 1',
  )
  return Object.fromEntries(rows.map(({ outcome, count }) => [String(outcome), Number(count)]))
}
