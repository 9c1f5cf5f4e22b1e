import { servedQueues } from '../claim/queues/served-queues.ts'
import type { WorkerRecord } from './workers.ts'

/**
 * Counts the live workers that claim jobs of a kind from a queue. Programs that call `mill.claim` are not
 * among them, because they do not report.
 *
 * @example
 * const claiming = claimingWorkers(await mill.workers.list())
 * if (claiming('mail', 'welcome') === 0) alert('no worker sends mail')
 */
export function claimingWorkers(
  workers: readonly WorkerRecord[],
): (queue: string, kind: string) => number {
  const alive = workers
    .filter(({ isAlive }) => isAlive)
    .map(({ queues, kinds }) => ({
      served: servedQueues(queues.map(({ name }) => name)),
      kinds: new Set(kinds.map(({ name }) => name)),
    }))
  return (queue, kind) =>
    alive.filter((worker) => worker.kinds.has(kind) && worker.served.has(queue)).length
}
