import { claimingWorkers } from '../index.ts'
import type { Stats, WorkerRecord } from '../index.ts'

/** Returns how many workers claim a kind from a queue. */
export type WorkerCounter = (queue: string, kind: string) => number

/**
 * Like `claimingWorkers`, but programs that call `mill.claim` count as one worker. They do not report, so they
 * are known only by the valid leases that they hold.
 */
export function createWorkerCounter(workers: readonly WorkerRecord[], stats: Stats): WorkerCounter {
  const countReporting = claimingWorkers(workers)
  const manual = workers.filter(({ concurrency }) => concurrency === 0)
  // The list of jobs is limited. If it is incomplete, any running job may belong to such a program.
  const isIncomplete = manual.some(({ isAlive, busy, running }) => isAlive && busy > running.length)
  const held = isIncomplete
    ? stats.queues.filter(({ running }) => running > 0)
    : manual.flatMap(({ running }) => running).filter(({ leaseEndsAt }) => leaseEndsAt > stats.at)
  const claimed = new Set(held.map(({ queue, kind }) => queueKindKey(queue, kind)))
  return (queue, kind) =>
    countReporting(queue, kind) || Number(claimed.has(queueKindKey(queue, kind)))
}

/** The key of a queue and kind in a map. */
export function queueKindKey(queue: string, kind: string): string {
  return JSON.stringify([queue, kind])
}
