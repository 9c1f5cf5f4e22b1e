import { runSql } from '../../support/sql.ts'
import { violationsOf } from '../processes/check.ts'
import { checkHistory } from '../history/check.ts'
import { createOrders } from '../processes/orders.ts'
import type { TortureProcess } from '../process.ts'
import { processesOn } from '../processes/processes.ts'
import { countLeases, TIMEOUT_MS } from './workload.ts'
import type { CreateWorkload } from './workload.ts'

const CONCURRENCY = 2
const LEASE_MS = 10_000
const STEADY = { jobs: null, perSecond: 100 }
const BURST = { jobs: 1_000, perSecond: 10_000 }
/** Each producer numbers its jobs in a range of this size. */
const RANGE = 1_000_000

/** Short jobs. Workers are stopped and killed while they hold more jobs than they have slots. */
export const prefetchWorkload: CreateWorkload = async (url, { seed }) => {
  await createOrders(url)
  const all = processesOn(url, CONCURRENCY)
  const producers: TortureProcess[] = []
  const bursts: TortureProcess[] = []

  function produce(folder: string, rate: typeof STEADY | typeof BURST): Promise<TortureProcess> {
    const index = producers.length + bursts.length
    const settings = { seed: seed + index, first: index * RANGE, leaseMs: LEASE_MS }
    return all.startProducer({ ...settings, ...rate, tasks: 'plain' }, folder)
  }

  /** Workers prefetch only from a backlog. */
  async function ensureBacklog(folder: string): Promise<void> {
    if ((await runSql(url, 'select from millrace.ready offset 100 limit 1')).length > 0) return
    const burst = await produce(folder, BURST)
    bursts.push(burst)
    await burst.ended
  }

  return {
    async startWorker(folder) {
      const worker = await all.startWorker(folder)
      return {
        name: worker.name,
        async isBusy() {
          await ensureBacklog(folder)
          return (await countLeases(url, worker.name)) > 2 * CONCURRENCY
        },
        terminate: () => all.terminateWorker(worker),
        kill: () => all.killWorker(worker),
      }
    },
    async startProducer(folder) {
      const producer = await produce(folder, STEADY)
      producers.push(producer)
      return producer
    },
    async finish() {
      for (const producer of producers) await producer.terminate()
      await all.untilDrained(TIMEOUT_MS)
      const evidence = await all.evidence()
      return [...violationsOf(evidence), ...checkHistory(evidence.facts)]
    },
    [Symbol.asyncDispose]: all.close,
  }
}
