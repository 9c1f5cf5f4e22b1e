import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { migrations } from 'millrace'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { jobsOf, recordsOf } from './evidence.ts'
import type { Interruption, FullEvidence } from './evidence.ts'
import { readFacts } from '../history/log.ts'
import { committedOrders, createOrders, effectFacts } from './orders.ts'
import type { ProducerSettings } from './producer-process.ts'
import { startProcess } from '../process.ts'
import type { ProgramSettings, TortureProcess } from '../process.ts'
import { readWarnings } from './warnings.ts'
import { FAILURE_LIMIT } from './task.ts'
import { enqueuesOf, executionsOf, faultFacts, tableFacts } from './convert-facts.ts'
import type { WorkerSettings } from './worker-process.ts'

/**
 * Worker and producer processes on one database. It records the faults that the scenario injects,
 * and collects the evidence afterwards.
 */
export interface Processes {
  readonly url: string
  /** The running workers. */
  readonly workers: ReadonlySet<TortureProcess>
  /** `folder`: another version of the package, see `startProcess`. */
  startWorker(folder?: string): Promise<TortureProcess>
  /** SIGKILL, at any point of its work. */
  killWorker(worker: TortureProcess): Promise<void>
  /** SIGTERM: it releases its runs and exits. */
  terminateWorker(worker: TortureProcess): Promise<void>
  /** Stops the process for a while, like a paused host. */
  freezeWorker(worker: TortureProcess, whileDoing: () => Promise<void>): Promise<void>
  startProducer(settings: ProducerOptions, folder?: string): Promise<TortureProcess>
  killProducer(producer: TortureProcess): Promise<void>
  /** Records a fault that the scenario injects itself, such as one of the server. */
  interrupt(what: Interruption['what'], work: () => Promise<void>): Promise<void>
  /** Resolves when no job waits or runs any more. */
  untilDrained(ms: number): Promise<void>
  /** Stops the workers and returns the evidence. */
  evidence(): Promise<FullEvidence>
  /** The warnings and errors of the processes, for scenarios that expect none. */
  warnings(): readonly string[]
  /** Kills the remaining processes and removes the logs. */
  close(): Promise<void>
}

type ProducerOptions = Omit<ProducerSettings, keyof ProgramSettings>

/** On an empty database. */
export async function processes(
  url: string,
  options: { readonly concurrency: number },
): Promise<Processes> {
  const tables = migrations(url)
  try {
    await tables.up()
  } finally {
    await tables.close()
  }
  await createOrders(url)
  return processesOn(url, options.concurrency)
}

/** On a database with the tables of whatever version, and with those of `createOrders`. */
export function processesOn(url: string, concurrency: number): Processes {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-torture-'))
  const workers = new Set<TortureProcess>()
  const producers = new Set<TortureProcess>()
  const logs: string[] = []
  const interruptions: Interruption[] = []

  function nextLog(): string {
    const log = join(directory, `${logs.length}.log`)
    logs.push(log)
    return log
  }

  async function interrupted(
    details: Pick<Interruption, 'what' | 'worker'>,
    work: () => Promise<void>,
  ): Promise<void> {
    const from = Date.now()
    await work()
    const to = details.what === 'kill' ? Number.POSITIVE_INFINITY : Date.now()
    interruptions.push({ ...details, from, to })
  }

  async function startWorker(folder?: string): Promise<TortureProcess> {
    const settings: WorkerSettings = { url, log: nextLog(), concurrency }
    const worker = await startProcess('processes/worker-process.ts', settings, { folder })
    workers.add(worker)
    return worker
  }

  async function terminateWorker(worker: TortureProcess): Promise<void> {
    workers.delete(worker)
    await interrupted({ what: 'terminate', worker: worker.name }, worker.terminate)
  }

  async function close(): Promise<void> {
    await Promise.all([...workers, ...producers].map((each) => each.kill()))
    rmSync(directory, { recursive: true, force: true })
  }

  return {
    url,
    workers,
    startWorker,
    terminateWorker,
    async killWorker(worker) {
      workers.delete(worker)
      await interrupted({ what: 'kill', worker: worker.name }, worker.kill)
    },
    async freezeWorker(worker, whileDoing) {
      await interrupted({ what: 'freeze', worker: worker.name }, async () => {
        worker.freeze()
        await whileDoing().finally(worker.thaw)
      })
    },
    async startProducer(settings, folder) {
      const own = { url, log: nextLog(), ...settings }
      const producer = await startProcess('processes/producer-process.ts', own, { folder })
      producers.add(producer)
      return producer
    },
    async killProducer(producer) {
      producers.delete(producer)
      await interrupted({ what: 'kill-producer', worker: producer.name }, producer.kill)
    },
    interrupt: (what, work) => interrupted({ what, worker: null }, work),
    untilDrained: (ms) => untilDrained(url, ms),
    async evidence() {
      await Promise.all([...workers].map(terminateWorker))
      const [jobs, records] = [await jobsOf(url), await recordsOf(url)]
      const logged = logs.flatMap(readFacts)
      return {
        enqueues: enqueuesOf(logged, await committedOrders(url)),
        jobs,
        records,
        executions: executionsOf(logged),
        interruptions,
        failureLimit: FAILURE_LIMIT,
        facts: [
          ...logged,
          ...faultFacts(interruptions),
          ...tableFacts(jobs, records),
          ...(await effectFacts(url)),
        ],
      }
    },
    warnings: () => logs.flatMap(readWarnings),
    close,
  }
}

async function untilDrained(url: string, ms: number): Promise<void> {
  await until(
    async () => {
      const [row] = await runSql(
        url,
        `select (select count(*) from millrace.ready) + (select count(*) from millrace.leases) as left_over`,
      )
      return Number(row?.['left_over']) === 0
    },
    { ms, every: 200 },
  )
}
