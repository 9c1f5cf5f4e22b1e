import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { open } from 'millrace'
import { until } from '../../support/until.ts'
import { ledgerViolations } from '../ledger/check.ts'
import type { Ledger } from '../ledger/evidence.ts'
import { createLedgerWorkload } from '../ledger/workload.ts'
import { startProcess } from '../process.ts'
import { between, pick, seededRandom } from '../random.ts'
import { createPool, LEASE_MS, start, TABLES } from './application.ts'
import type { Application, Started } from './application.ts'
import { violationsOf } from './check.ts'
import { readEvidence } from './evidence.ts'
import type { Evidence } from './evidence.ts'
import { randomPlan } from './plan.ts'
import type { RoleSettings } from './role-process.ts'

export interface WorkflowStorm {
  readonly seed: number
  readonly durationMs: number
  readonly workers: number
  readonly perSecond: number
  readonly ordersPerSecond: number
  /** Milliseconds between two faults of a process, at most. */
  readonly maxFaultIntervalMs: number
}

export interface WorkflowReport extends Evidence {
  readonly ledger: Ledger
  readonly faults: readonly string[]
  readonly failedStatements: readonly string[]
  readonly violations: readonly string[]
}

interface Supervision {
  readonly maxFaultIntervalMs: number
  readonly faults: string[]
  readonly stopFaults: AbortSignal
  readonly drained: Promise<unknown>
}

const SENDERS = 2
const DRAIN_TIMEOUT_MS = 180_000
const FAULTS = [
  ['killed', 4],
  ['frozen', 1],
  ['shut down', 1],
] as const

/** Runs random workflows and orders on an empty database, while workers and senders are killed, frozen and shut down. */
export async function stormWorkflows(url: string, options: WorkflowStorm): Promise<WorkflowReport> {
  const { seed, durationMs, workers, maxFaultIntervalMs } = options
  await using pool = createPool(url)
  await using mill = await open(url, { migrate: 'auto', logger: false })
  await pool.query(TABLES)
  const workload = await createLedgerWorkload({ mill, pool }, seed)
  const folder = await mkdtemp(join(tmpdir(), 'millrace-workflows-'))
  await using _folder = { [Symbol.asyncDispose]: () => rm(folder, { recursive: true }) }
  const log = join(folder, 'statements.log')
  const faults: string[] = []
  const timeouts: string[] = []
  const stopFaults = new AbortController()

  async function startBoth(): Promise<Started[]> {
    // On a busy machine the processes may take longer to start than a short storm lasts.
    await until(() => faults.includes('worker killed'), { ms: DRAIN_TIMEOUT_MS })
    const [started] = await Promise.all([
      startAll({ mill, pool, random: seededRandom(seed) }, options),
      workload.run({ durationMs, perSecond: options.ordersPerSecond }),
    ])
    return started
  }

  async function load(): Promise<Evidence> {
    const started = await startBoth().finally(() => stopFaults.abort())
    // The checker names the jobs that are left.
    await until(workload.settle, { ms: DRAIN_TIMEOUT_MS, every: 250 }).catch(() => {
      timeouts.push(`jobs were still running or being retried after ${DRAIN_TIMEOUT_MS} ms`)
    })
    return readEvidence(pool, started)
  }

  const drained = load()
  const processes = Promise.allSettled(
    Array.from({ length: workers + SENDERS }, (_none, index) =>
      supervise(
        { url, log, role: index < workers ? 'worker' : 'sender', seed: seed + index + 1 },
        { maxFaultIntervalMs, faults, stopFaults: stopFaults.signal, drained },
      ),
    ),
  )
  await Promise.allSettled([drained, processes])
  const evidence = await drained
  const crashes = (await processes).flatMap((end) => ('reason' in end ? String(end.reason) : []))
  const logged = await readFile(log, { encoding: 'utf8', flag: 'a+' })
  const failedStatements = logged.split('\n').slice(0, -1)
  const ledger = await workload.read()
  const violations = [
    ...crashes,
    ...timeouts,
    ...violationsOf(evidence),
    ...ledgerViolations(ledger),
  ]
  return { ...evidence, ledger, faults, failedStatements, violations }
}

async function startAll(
  application: Application,
  { durationMs, perSecond }: WorkflowStorm,
): Promise<Started[]> {
  const started: Started[] = []
  const end = performance.now() + durationMs
  while (performance.now() < end) {
    const plan = randomPlan(application.random, String(started.length))
    const [workflow] = await Promise.all([start(application, plan), pause(1_000 / perSecond)])
    started.push(workflow)
  }
  return started
}

/** Starts one process after another. The last one stays until all has ended. Rejects if one crashes unplanned. */
async function supervise(
  { seed, ...rest }: RoleSettings,
  { maxFaultIntervalMs, faults, stopFaults, drained }: Supervision,
): Promise<void> {
  const random = seededRandom(seed)
  const startNext = () => {
    const settings: RoleSettings = { ...rest, hasLedger: true, seed: between(random, 0, 1e9) }
    return startProcess('workflows/role-process.ts', settings)
  }
  let process = await startNext()
  try {
    for (;;) {
      const waited = pause(between(random, 0, maxFaultIntervalMs), undefined, {
        signal: stopFaults,
      })
      const crash = process.ended.catch(toPlannedCrash)
      if ((await Promise.race([waited.catch(() => drained), crash])) === 'crashed') {
        faults.push(`${rest.role} crashed`)
        process = await startNext()
        continue
      }
      if (stopFaults.aborted) return
      const fault = pick(random, FAULTS)
      faults.push(`${rest.role} ${fault}`)
      if (fault === 'frozen') {
        process.freeze()
        await pause(between(random, 0, 3 * LEASE_MS))
        process.thaw()
      } else {
        await (fault === 'killed' ? process.kill() : process.terminate().catch(toPlannedCrash))
        process = await startNext()
      }
    }
  } finally {
    await process.kill()
  }
}

/** Some steps of orders kill their own process. */
function toPlannedCrash(error: unknown): 'crashed' {
  if (error instanceof Error && error.cause === 'SIGKILL') return 'crashed'
  throw error
}
