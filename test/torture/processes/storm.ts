import { setTimeout as pause } from 'node:timers/promises'
import type { TestServer } from '../../support/postgres-server.ts'
import { runSql } from '../../support/sql.ts'
import type { Processes } from './processes.ts'
import type { TortureProcess } from '../process.ts'
import { between, pick, seededRandom } from '../random.ts'
import type { Random } from '../random.ts'

/**
 * Jobs at a steady rate, and every second or two something goes wrong: a worker is killed, shut
 * down or frozen past its leases, connections are cut, the server crashes, the producer is killed
 * in the middle of its enqueues. The seed determines the faults and their order, but not their
 * timing.
 */
export interface StormOptions {
  readonly seed: number
  readonly durationMs: number
  readonly workers: number
  readonly perSecond: number
  readonly leaseMs: number
}

/** Each producer numbers its tasks in a range of this size. */
const RANGE = 10_000_000

export async function storm(
  server: TestServer,
  processes: Processes,
  options: StormOptions,
): Promise<void> {
  const random = seededRandom(options.seed)
  const producerControl = createProducerControl(processes, options)
  for (let count = 0; count < options.workers; count += 1) await processes.startWorker()
  await producerControl.start()

  const injectors = createInjectors({
    server,
    processes,
    producerControl,
    random,
    leaseMs: options.leaseMs,
  })
  const end = performance.now() + options.durationMs
  while (performance.now() < end) {
    await pause(between(random, 300, 2_500))
    await pick(random, injectors)()
  }
  await producerControl.stop()
}

interface ProducerControl {
  start(): Promise<void>
  stop(): Promise<void>
  kill(): Promise<void>
}

function createProducerControl(processes: Processes, options: StormOptions): ProducerControl {
  const { seed, perSecond, leaseMs } = options
  let producer: TortureProcess | undefined
  let started = 0
  return {
    async start() {
      const first = started * RANGE
      const own = { seed: seed + started, first, jobs: null, perSecond, leaseMs }
      started += 1
      producer = await processes.startProducer({ ...own, tasks: 'any' })
    },
    async stop() {
      await producer?.terminate()
    },
    async kill() {
      if (producer !== undefined) await processes.killProducer(producer)
    },
  }
}

interface FaultTargets {
  readonly server: TestServer
  readonly processes: Processes
  readonly producerControl: ProducerControl
  readonly random: Random
  readonly leaseMs: number
}

type FaultInjector = () => Promise<void>

function createInjectors(targets: FaultTargets): readonly (readonly [FaultInjector, number])[] {
  const { server, processes, producerControl, random, leaseMs } = targets

  function anyWorker(): TortureProcess {
    return pick(
      random,
      [...processes.workers].map((worker) => [worker, 1] as const),
    )
  }

  async function kill(): Promise<void> {
    await processes.killWorker(anyWorker())
    await processes.startWorker()
  }

  async function terminate(): Promise<void> {
    await processes.terminateWorker(anyWorker())
    await processes.startWorker()
  }

  async function freeze(): Promise<void> {
    await processes.freezeWorker(anyWorker(), () =>
      pause(between(random, leaseMs / 2, leaseMs * 2)),
    )
  }

  async function disconnect(): Promise<void> {
    const share = random()
    await processes.interrupt('disconnect', () => cutConnections(processes.url, random, share))
  }

  async function crash(): Promise<void> {
    await processes.interrupt('crash', () => server.restart('immediate'))
  }

  async function killProducer(): Promise<void> {
    await producerControl.kill()
    await producerControl.start()
  }

  return [
    [kill, 3],
    [terminate, 2],
    [freeze, 3],
    [disconnect, 4],
    [crash, 1],
    [killProducer, 1],
  ]
}

/** Ends that share of the package's connections on the server, whatever they are doing. */
async function cutConnections(url: string, random: Random, share: number): Promise<void> {
  const rows = await runSql(
    url,
    `select pid from pg_stat_activity
     where datname = current_database() and application_name like 'millrace %'
     order by pid`,
  )
  const pids = rows.map(({ pid }) => Number(pid)).filter(() => random() < share)
  await runSql(url, 'select pg_terminate_backend(pid) from unnest($1::int[]) as pid', [pids])
}
