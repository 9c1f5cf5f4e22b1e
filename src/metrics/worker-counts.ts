import { claimingWorkers } from '../index.ts'
import type { Mill, Stats, WorkerRecord } from '../index.ts'

/** Returns how many workers claim a kind from a queue. */
export type WorkerCounter = (queue: string, kind: string) => number

const MAX_RUNNING = 1_000

/**
 * Like `claimingWorkers`, but programs that call `mill.claim` count as one worker. They do not report, so they
 * are known only by the valid leases that they hold.
 */
export async function readWorkerCounter(
  mill: Mill,
  stats: Stats,
  workers: readonly WorkerRecord[],
): Promise<WorkerCounter> {
  const countReporting = claimingWorkers(workers)
  const unserved = stats.queues.filter(
    ({ queue, kind, running }) => running > 0 && countReporting(queue, kind) === 0,
  )
  if (unserved.length === 0) return countReporting
  const reporting = new Set(workers.map(({ id }) => id))
  const claimed = new Set<string>()
  const jobs = mill.jobs.list(
    {
      state: 'running',
      kind: unserved.map(({ kind }) => kind),
      queue: unserved.map(({ queue }) => queue),
    },
    { bodies: false, limit: MAX_RUNNING },
  )
  for (const job of (await jobs.page()).items) {
    if (job.state === 'running' && job.leaseEndsAt > stats.at && !reporting.has(job.worker))
      claimed.add(keyOf(job.queue, job.kind))
  }
  return (queue, kind) => countReporting(queue, kind) || Number(claimed.has(keyOf(queue, kind)))
}

/** The key of a queue and kind in a map. */
export function keyOf(queue: string, kind: string): string {
  return JSON.stringify([queue, kind])
}
