import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { open } from 'millrace'
import { until } from '../../support/until.ts'
import { startProcess } from '../process.ts'
import type { TortureProcess } from '../process.ts'
import { seededRandom } from '../random.ts'
import { createPool, start, TABLES } from '../workflows/application.ts'
import type { Application, Started } from '../workflows/application.ts'
import { violationsOf } from '../workflows/check.ts'
import { isDrained, readEvidence } from '../workflows/evidence.ts'
import { randomPlan } from '../workflows/plan.ts'
import type { RoleSettings } from '../workflows/role-process.ts'
import { countLeases, TIMEOUT_MS } from './workload.ts'
import type { CreateWorkload } from './workload.ts'

const INTERVAL_MS = 250

/** Random workflows, which this process enqueues. The producers signal, cancel and retry them. */
export const workflowWorkload: CreateWorkload = async (url, { seed, folder: release }) => {
  // This version would refuse the tables until they are migrated.
  const earlier: { open: typeof open } = createRequire(join(release, 'package.json'))('millrace')
  const mill = await earlier.open(url, { logger: false })
  const pool = createPool(url)
  await pool.query(TABLES)
  const directory = await mkdtemp(join(tmpdir(), 'millrace-rollout-'))
  const log = join(directory, 'statements.log')
  const processes: TortureProcess[] = []
  const stop = new AbortController()
  const enqueuing = enqueueUntil({ mill, pool, random: seededRandom(seed) }, stop.signal)
  // `finish` reports the error.
  const stopped = enqueuing.catch(() => undefined)

  async function startRole(role: RoleSettings['role'], folder: string): Promise<TortureProcess> {
    const settings: RoleSettings = { url, log, role, seed: seed + processes.length + 1 }
    const process = await startProcess('workflows/role-process.ts', settings, { folder })
    processes.push(process)
    return process
  }

  return {
    async startWorker(folder) {
      const worker = await startRole('worker', folder)
      return { ...worker, isBusy: async () => (await countLeases(url, worker.name)) > 0 }
    },
    startProducer: (folder) => startRole('sender', folder),
    async stopOwnClient() {
      stop.abort()
      await stopped
      await mill.close()
    },
    async finish() {
      stop.abort()
      const started = await enqueuing
      // The checker names the jobs that are left.
      await until(() => isDrained(pool), { ms: TIMEOUT_MS, every: 250 }).catch(() => undefined)
      await Promise.all(processes.map((process) => process.terminate()))
      const failed = (await readFile(log, { encoding: 'utf8', flag: 'a+' }))
        .split('\n')
        .slice(0, -1)
      return [...violationsOf(await readEvidence(pool, started)), ...failed]
    },
    async [Symbol.asyncDispose]() {
      stop.abort()
      await Promise.all([stopped, ...processes.map((process) => process.kill())])
      await Promise.all([mill.close(), pool.end(), rm(directory, { recursive: true })])
    },
  }
}

async function enqueueUntil(application: Application, signal: AbortSignal): Promise<Started[]> {
  const started: Started[] = []
  while (!signal.aborted) {
    started.push(await start(application, randomPlan(application.random, String(started.length))))
    await pause(INTERVAL_MS)
  }
  return started
}
