import { servedQueues } from '../claim/discovery/served-queues.ts'
import type { WorkerRecord } from './workers.ts'

/**
 * Returns a function that counts the live workers that claim a given kind from a given queue.
 * Programs that call `mill.claim` are not counted, because they send no heartbeats.
 *
 * @example
 * ```ts
 * import { claimingWorkers } from 'millrace'
 *
 * const countWorkers = claimingWorkers(await mill.workers.list())
 * if (countWorkers('mail', 'welcome') === 0) console.warn('no worker sends mail')
 * ```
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
